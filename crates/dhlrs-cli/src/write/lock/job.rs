//! The child process of `lock`, which must not outlive the lock.

#[cfg(not(unix))]
pub(super) use other::Job;
#[cfg(unix)]
pub(super) use unix::Job;

#[cfg(unix)]
mod unix {
    use std::{fs::File, io, os::unix::process::ExitStatusExt, time::Duration};

    use rustix::process::{Pid, Signal, kill_process_group, test_kill_process_group};
    use tokio::{
        process::{Child, Command},
        signal::unix::{self, SignalKind, signal},
        time::{sleep, timeout},
    };

    use crate::write::lock::{family::Family, watchdog::Watchdog};

    /// How long the command's children may keep running after a forwarded signal has made the command exit.
    const CLEAN_UP_TIME: Duration = Duration::from_secs(10);
    const LOOK_PAUSE: Duration = Duration::from_millis(20);

    pub(crate) struct Job {
        child: Child,
        /// The command's process group. `None` on a terminal, where the command must stay in the foreground group to
        /// read input.
        group: Option<Pid>,
        /// The command's descendants. They are tracked individually on a terminal, where the command has no process
        /// group of its own.
        family: Family,
        /// `None`: no shell is available.
        watchdog: Option<Watchdog>,
        interrupt: unix::Signal,
        terminate: unix::Signal,
    }

    impl Job {
        /// Starts the command. `mark` is the random end of an environment variable, which identifies the job's
        /// processes.
        pub(crate) fn start(mut command: Command, mark: String) -> io::Result<Self> {
            let (interrupt, terminate) = (
                signal(SignalKind::interrupt())?,
                signal(SignalKind::terminate())?,
            );
            let has_group = File::open("/dev/tty").is_err();
            if has_group {
                command.process_group(0);
            }
            let mut watchdog = Watchdog::start(&mark, has_group).ok();
            let child = command.spawn()?;
            if let (Some(watchdog), Some(id)) = (&mut watchdog, child.id()) {
                watchdog.watch(id);
            }
            Ok(Self {
                group: id_of(&child).filter(|_| has_group),
                family: Family::new(id_of(&child), mark),
                child,
                watchdog,
                interrupt,
                terminate,
            })
        }

        /// Forwards signals until the command exits. Returns its exit code, as a shell would report it.
        pub(crate) async fn wait(&mut self) -> io::Result<i32> {
            let mut was_signalled = false;
            let status = loop {
                tokio::select! {
                    status = self.child.wait() => break status?,
                    // On a terminal, the command receives SIGINT directly.
                    _ = self.interrupt.recv(), if self.group.is_some() => self.send(Signal::INT),
                    _ = self.terminate.recv() => self.send(Signal::TERM),
                }
                was_signalled = true;
            };
            if was_signalled {
                self.kill_after(CLEAN_UP_TIME).await;
            }
            Ok(status
                .code()
                .or(status.signal().map(|signal| 128 + signal))
                .unwrap_or(1))
        }

        /// Sends SIGTERM, and kills any remaining processes after `patience`.
        pub(crate) async fn end(&mut self, patience: Duration) {
            self.send(Signal::TERM);
            self.kill_after(patience).await;
        }

        async fn kill_after(&mut self, patience: Duration) {
            let all_end = async {
                let _ = self.child.wait().await;
                while self.is_running() {
                    sleep(LOOK_PAUSE).await;
                }
            };
            if timeout(patience, all_end).await.is_err() {
                // Suspend all processes before killing them, so that no process can fork a child that the kill would
                // miss.
                self.send(Signal::STOP);
                self.send(Signal::KILL);
            }
            let _ = self.child.wait().await;
        }

        fn is_running(&mut self) -> bool {
            match self.group {
                Some(group) => test_kill_process_group(group).is_ok(),
                None => self.family.is_running(),
            }
        }

        fn send(&mut self, signal: Signal) {
            let Some(group) = self.group else {
                return self.family.send(signal);
            };
            // An error means that the group has already exited.
            let _ = kill_process_group(group, signal);
        }
    }

    impl Drop for Job {
        fn drop(&mut self) {
            if let (Some(watchdog), None) = (&mut self.watchdog, self.child.id()) {
                watchdog.cancel();
            }
        }
    }

    fn id_of(child: &Child) -> Option<Pid> {
        Pid::from_raw(child.id()?.try_into().ok()?)
    }
}

#[cfg(not(unix))]
mod other {
    use std::{io, time::Duration};

    use tokio::process::{Child, Command};

    pub(crate) struct Job(Child);

    impl Job {
        pub(crate) fn start(mut command: Command, _: String) -> io::Result<Self> {
            command.kill_on_drop(true).spawn().map(Self)
        }

        pub(crate) async fn wait(&mut self) -> io::Result<i32> {
            Ok(self.0.wait().await?.code().unwrap_or(1))
        }

        pub(crate) async fn end(&mut self, _: Duration) {
            let _ = self.0.kill().await;
        }
    }
}
