//! Operations that commands perform for K3s, outside a plan. `kubectl` updates the user's kubeconfig.

pub(crate) mod kubectl;
