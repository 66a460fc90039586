//! Locks, queues, actors and topics between real processes that are killed and stopped. Each test has a short form and a long
//! one of ten times the size.

mod actors;
mod crew;
mod locks;
mod queues;
mod shortener;
mod topics;
