//! Converts the request and reply types of earlier releases to and from [`AnyRequest`] and [`AnyReply`].

use crate::any::{AnyReply, AnyRequest};
use crate::details::converted;
use crate::extended::{ExtendedReply, ExtendedRequest};
use crate::reply::Reply;
use crate::request::Request;

/// A `match` that converts one enum to another. The variants in brackets have the same name and fields in both enums.
/// If a function precedes the brackets, it is applied to each converted variant. Ordinary arms follow.
#[doc(hidden)]
#[macro_export]
macro_rules! convert {
    ($value:expr, $from:ident => $to:ident, [$($same:tt)*] $($arms:tt)*) => {
        $crate::convert!($value, $from => $to, ::core::convert::identity [$($same)*] $($arms)*)
    };
    ($value:expr, $from:ident => $to:ident, $wrap:path [$($variant:ident $fields:tt),* $(,)?] $($arms:tt)*) => {
        match $value {
            $($from::$variant $fields => $wrap($to::$variant $fields),)*
            $($arms)*
        }
    };
}

/// Implements the conversion in both directions. If the released type has no such variant, `TryFrom` returns the value
/// as its error.
macro_rules! both_ways {
    ($released:ident, $any:ident, $same:tt, from { $($from:tt)* }, into { $($into:tt)* }) => {
        impl From<$released> for $any {
            fn from(value: $released) -> Self {
                convert!(value, $released => $any, $same $($from)*)
            }
        }

        impl TryFrom<$any> for $released {
            type Error = $any;

            fn try_from(value: $any) -> Result<Self, $any> {
                convert!(value, $any => $released, Ok $same $($into)* other => Err(other))
            }
        }
    };
}

both_ways! {
    Request, AnyRequest,
    [
        OpenSession {}, CloseSession { session }, Read(read), NextPage(cursor), EndRead { read }, Refresh { path },
        Watch(watch), Status {}, Feeds { after }, Drafts(request), History(request), Checkpoint {}, Control(request),
        MarkCheckpoint { mark, piece }, Blob(request), Topics {},
    ],
    from { Request::Write(intent) => Self::Write { intent, extras: Vec::new() } },
    into { AnyRequest::Write { intent, extras } if extras.is_empty() => Ok(Self::Write(intent)), }
}

both_ways! {
    ExtendedRequest, AnyRequest,
    [
        Write { intent, extras }, PruneBlobs { dry_run }, Names { keys }, Changes { path, since }, NextChanges(cursor),
        Writes(intents),
    ],
    from {},
    into {}
}

both_ways! {
    Reply, AnyReply,
    [
        Session { session }, Page(page), Watching { from, node }, Status(status), Done {}, Feeds(feeds),
        Drafts(drafts), History(page), Blob(reply), Control(status), Topics(topics),
    ],
    from { Reply::Written(written) => Self::Written(written.into()) },
    into {
        AnyReply::Written(outcome) => Ok(Self::Written(outcome.into())),
        AnyReply::NotedPage(page, _) => Ok(Self::Page(page)),
    }
}

both_ways! {
    ExtendedReply, AnyReply,
    [PrunedBlobs(pruned), Names(names), Changes(answer), ChangesPage(page), NoChangesYet { why, is_behind, mirrors }],
    from { ExtendedReply::Written(outcomes) => Self::Outcomes(converted(outcomes)) },
    into { AnyReply::Outcomes(outcomes) => Ok(Self::Written(converted(outcomes))), }
}
