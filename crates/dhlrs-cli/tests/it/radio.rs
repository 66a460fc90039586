//! Links and the bridge through a stock `rnsd` on loopback.
#![cfg(feature = "meshlog")]

mod beside;
mod bridge;
mod ether;
mod links;
mod mesh;
mod mistakes;
mod rnsd;
