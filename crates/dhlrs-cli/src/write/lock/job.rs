//! The command of `lock`, which must not outlive the lock.

#[cfg(not(unix))]
pub(super) use other::Job;
#[cfg(unix)]
pub(super) use unix::Job;

#[cfg(unix)]
mod unix {
    use std::{fs::File, io, os::unix::process::ExitStatusExt, process::Stdio, time::Duration};

    use rustix::process::{Pid, Signal, kill_process, kill_process_group, test_kill_process_group};
    use tokio::{
        process::{Child, Command},
        signal::unix::{self, SignalKind, signal},
        time::{sleep, timeout},
    };

    /// The time for which the children of a command may outlive it, after a signal was passed on.
    const CLEAN_UP_TIME: Duration = Duration::from_secs(10);
    const LOOK_PAUSE: Duration = Duration::from_millis(20);

    pub(crate) struct Job {
        child: Child,
        /// Its own process group. `None` at a terminal, which only the foreground group can read.
        group: Option<Pid>,
        /// A shell that kills the command when its input ends, which is when this process dies. `None`: the system has no shell.
        guard: Option<Child>,
        interrupt: unix::Signal,
        terminate: unix::Signal,
    }

    impl Job {
        pub(crate) fn start(mut command: Command) -> io::Result<Self> {
            let (interrupt, terminate) = (
                signal(SignalKind::interrupt())?,
                signal(SignalKind::terminate())?,
            );
            let has_group = File::open("/dev/tty").is_err();
            if has_group {
                command.process_group(0);
            }
            let child = command.spawn()?;
            let guard = child.id().and_then(|id| {
                let target = format!("{}{id}", if has_group { "-" } else { "" });
                Command::new("/bin/sh")
                    .args(["-c", r#"read line; kill -s KILL -- "$0""#, &target])
                    .process_group(0)
                    .stdin(Stdio::piped())
                    .stdout(Stdio::null())
                    .stderr(Stdio::null())
                    .spawn()
                    .ok()
            });
            Ok(Self {
                group: id_of(&child).filter(|_| has_group),
                child,
                guard,
                interrupt,
                terminate,
            })
        }

        /// Passes signals on until the command ends. Returns its code, as a shell shows it.
        pub(crate) async fn wait(&mut self) -> io::Result<i32> {
            let mut was_signalled = false;
            let status = loop {
                tokio::select! {
                    status = self.child.wait() => break status?,
                    // A terminal sends it to the command too.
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

        /// Asks the command to end, and kills what is left after `patience`.
        pub(crate) async fn end(&mut self, patience: Duration) {
            self.send(Signal::TERM);
            self.kill_after(patience).await;
        }

        async fn kill_after(&mut self, patience: Duration) {
            let all_end = async {
                let _ = self.child.wait().await;
                while self
                    .group
                    .is_some_and(|group| test_kill_process_group(group).is_ok())
                {
                    sleep(LOOK_PAUSE).await;
                }
            };
            if timeout(patience, all_end).await.is_err() {
                self.send(Signal::KILL);
            }
            let _ = self.child.wait().await;
        }

        fn send(&self, signal: Signal) {
            // An error means that it has ended.
            let _ = match (self.group, id_of(&self.child)) {
                (Some(group), _) => kill_process_group(group, signal),
                (None, Some(id)) => kill_process(id, signal),
                (None, None) => Ok(()),
            };
        }
    }

    impl Drop for Job {
        fn drop(&mut self) {
            if let (Some(guard), None) = (&mut self.guard, self.child.id()) {
                let _ = guard.start_kill();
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
        pub(crate) fn start(mut command: Command) -> io::Result<Self> {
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
