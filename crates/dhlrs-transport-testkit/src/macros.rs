//! The macros that generate a transport's tests.

/// Tests a transport. Takes a `fn() -> Pair` that returns fresh transports each time, or a `fn() -> Option<Pair>` that
/// returns `None` if the broker is absent.
#[macro_export]
macro_rules! conformance {
    ($pair:expr) => {
        $crate::__cases! { $pair;
            frames_arrive_as_they_were_sent
            a_frame_over_the_limit_is_refused_alone
            order_is_kept_on_four_channels
            order_is_kept_for_each_of_four_tasks
            frames_without_and_with_the_queue_keep_their_order
            both_directions_flow_at_once
            a_slow_receiver_holds_back_or_loss_is_reported
            receipts_resolve_once_the_frames_are_through
            many_messages_take_flat_memory
            dropped_sends_lose_nothing_and_send_nothing
            dropped_receives_lose_nothing
            dropped_accepts_lose_nothing
            two_receivers_get_each_frame_once
            a_clean_close_delivers_what_was_accepted
            a_clean_close_delivers_while_the_peer_talks
            both_ends_may_close_at_once
            a_closed_channel_is_closed
            closing_gives_up_on_a_peer_that_takes_nothing
            closing_after_the_peer_is_lost_is_no_success
            the_loss_of_the_peer_is_reported
            a_loss_settles_every_receipt
            dropping_everything_leaves_no_task
            dropping_a_blocked_channel_leaves_no_task
            a_lost_peer_can_be_reached_again
            an_address_is_taken_once_and_then_free_again
            nobody_there_is_unavailable
            a_foreign_url_is_refused
        }
    };
}

/// Tests how a transport that listens on a TCP port handles foreign protocols. Takes a `fn() -> Pair`.
#[macro_export]
macro_rules! conformance_tcp {
    ($pair:expr) => {
        $crate::__cases! { $pair;
            garbage_on_the_socket_is_survived
            who_connects_and_says_nothing_is_no_obstacle
            any_port_means_a_free_one
        }
    };
}

/// Tests a transport's TLS. Takes a `fn(&TlsMaterial) -> Pair` that gives the server its certificate and the client its
/// CA.
#[macro_export]
macro_rules! conformance_tls {
    ($pair:expr) => {
        $crate::__tls_cases! { $pair;
            a_trusted_certificate_encrypts
            a_certificate_of_an_unknown_ca_is_denied
            an_expired_certificate_is_denied
            a_certificate_of_the_future_is_denied
            a_certificate_for_another_name_is_denied
        }
    };
}

/// Tests the topics of a broker. Takes a `fn() -> Option<TopicSite>` that returns a new topic each time, or `None` if
/// the broker is absent.
#[macro_export]
macro_rules! conformance_topic {
    ($site:expr) => {
        $crate::__topic_cases! { $site;
            records_come_back_as_they_were_appended
            a_record_at_every_limit_passes
            a_bad_record_is_refused_with_all_beside_it
            an_append_tells_where_the_topic_ends
            a_topic_that_has_moved_on_takes_nothing
            of_two_rivals_one_appends
            a_reader_learns_of_the_end_and_waits_there
            a_position_is_kept_as_text
            a_trimmed_topic_shows_its_gap
            a_topic_tells_that_nothing_up_to_a_position_is_left
            latest_is_the_newest_record_of_each_key
            four_writers_lose_nothing_and_keep_their_order
            dropped_reads_lose_nothing
            a_dropped_append_leaves_its_first_records
            a_topic_of_another_use_is_refused
            a_dropped_topic_leaves_no_task
            an_absent_broker_is_unavailable_until_it_is_back
            a_reader_notices_a_restart_and_reads_on
            what_a_killed_broker_has_lost_is_noticed
            a_suspended_broker_goes_on_where_it_was
            a_rolled_back_broker_is_noticed
        }
    };
}

/// Tests topics whose client library has one connection to one server. Takes the same function as
/// [`conformance_topic!`].
#[macro_export]
macro_rules! conformance_topic_connection {
    ($site:expr) => {
        $crate::__topic_cases! { $site;
            a_topic_ends_with_its_connection
            a_silent_broker_ends_the_topic
        }
    };
}

#[doc(hidden)]
#[macro_export]
macro_rules! __topic_cases {
    ($site:expr; $($case:ident)*) => {
        $(
            #[test]
            fn $case() {
                $crate::run_topic(stringify!($case), $crate::topic_cases::$case, $site);
            }
        )*
    };
}

#[doc(hidden)]
#[macro_export]
macro_rules! __cases {
    ($pair:expr; $($case:ident)*) => {
        $(
            #[test]
            fn $case() {
                $crate::run_if_present(stringify!($case), $crate::cases::$case, $pair);
            }
        )*
    };
}

#[doc(hidden)]
#[macro_export]
macro_rules! __tls_cases {
    ($pair:expr; $($case:ident)*) => {
        $(
            #[test]
            fn $case() {
                $crate::run_tls(stringify!($case), $crate::cases::$case, $pair);
            }
        )*
    };
}
