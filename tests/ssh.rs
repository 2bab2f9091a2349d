//! Tests of the SSH transport, through its public API, against a real sshd on the loopback address.

mod confined;
mod sshd;
mod hold;
mod hostile;
mod jump;
mod login;
mod probe;
mod run;
mod trust;
