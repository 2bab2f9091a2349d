//! Cleans up when the suite is interrupted: terminates running commands and shuts down the labs.

use std::process::exit;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use tokio::runtime::Builder;
use tokio::signal::unix::{SignalKind, signal};

use crate::command::terminate_all;
use crate::lab::Lab;
use crate::runner::should_keep_lab;

static IS_INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// Never returns after a signal, so that a drill that the signal has cut short is not recorded as failed.
pub fn stop_if_interrupted() {
    while IS_INTERRUPTED.load(Ordering::SeqCst) {
        thread::park();
    }
}

/// Installs a handler for SIGINT, SIGTERM and SIGHUP that terminates all commands, shuts down the
/// labs unless they are to be kept, and exits with status 130.
pub fn install_handler(lab_count: usize) {
    thread::spawn(move || {
        let Ok(runtime) = Builder::new_current_thread().enable_all().build() else { return };
        runtime.block_on(async {
            let wait_for_signal = |kind| async move {
                match signal(kind) {
                    Ok(mut stream) => drop(stream.recv().await),
                    Err(_) => std::future::pending().await,
                }
            };
            tokio::select! {
                () = wait_for_signal(SignalKind::interrupt()) => {}
                () = wait_for_signal(SignalKind::terminate()) => {}
                () = wait_for_signal(SignalKind::hangup()) => {}
            }
        });
        IS_INTERRUPTED.store(true, Ordering::SeqCst);
        eprintln!("interrupted");
        terminate_all();
        if !should_keep_lab() {
            for number in 0..lab_count {
                let _ = Lab::new(number).down();
            }
        }
        exit(130);
    });
}
