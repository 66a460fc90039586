//! The program `dhlrs`.

use std::process::ExitCode;

use mimalloc::MiMalloc;

#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

fn main() -> ExitCode {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    spare_address_space();
    dhlrs_cli::run(std::env::args_os().collect())
}

/// Under `ulimit -v`, starts the program again with one arena of glibc's `malloc`. Otherwise each thread reserves 64 MiB
/// for the few blocks that glibc itself allocates, and little remains for the stores.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
fn spare_address_space() {
    use std::env;
    use std::os::unix::process::CommandExt;
    use std::process::Command;

    use rustix::process::{Resource, getrlimit};

    const VARIABLE: &str = "MALLOC_ARENA_MAX";
    let mut arguments = env::args_os();
    if getrlimit(Resource::As).current.is_some()
        && env::var_os(VARIABLE).is_none()
        && let Ok(program) = env::current_exe()
        && let Some(name) = arguments.next()
    {
        // If this fails, the process continues as it is.
        let _ = Command::new(program)
            .arg0(name)
            .args(arguments)
            .env(VARIABLE, "1")
            .exec();
    }
}
