//! The relations between topic filters.

/// Whether `filter` matches each topic that `other` matches. `other` may be a topic.
pub(super) fn covers(filter: &str, other: &str) -> bool {
    if other.starts_with('$') && filter.starts_with(['+', '#']) {
        return false;
    }
    let mut others = other.split('/');
    for level in filter.split('/') {
        match (level, others.next()) {
            ("#", _) => return true,
            (_, None | Some("#")) => return false,
            (level, Some(other)) if level != "+" && level != other => return false,
            _ => {}
        }
    }
    others.next().is_none()
}

/// Whether a topic can match two filters without `#`.
pub(super) fn overlap(one: &str, other: &str) -> bool {
    let mut pairs = one.split('/').zip(other.split('/'));
    one.split('/').count() == other.split('/').count()
        && pairs.all(|(one, other)| one == other || one == "+" || other == "+")
}

/// Returns filters that together cover `filter`, and differ from it. A broker keeps them as subscriptions of their own.
pub(super) fn aliases(filter: &str) -> Vec<String> {
    match filter.strip_suffix("/#") {
        Some(parent) => vec![format!("{parent}/+/#"), parent.to_owned()],
        None if filter == "#" => vec!["+/#".to_owned()],
        None => vec![format!("{filter}/#")],
    }
}

/// Returns a filter for the level `name` below `filter`. The rights for the [`aliases`] include it.
pub(super) fn below(filter: &str, name: &str) -> String {
    match filter.strip_suffix('#') {
        Some(parent) => format!("{parent}{name}"),
        None => format!("{filter}/{name}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filter_covers_narrower_filters_and_its_topics() {
        for (filter, covered, others) in [
            (
                "a/+",
                &["a/b", "a/", "a/+"][..],
                &["a", "a/b/c", "a/#", "+/b"][..],
            ),
            ("a/#", &["a", "a/b/c", "a/+/#", "a/#"], &["b", "#", "+/b"]),
            ("a/+/#", &["a/+", "a/b/#"], &["a", "a/#"]),
            ("#", &["a", "+/#", "a/$b"], &["$SYS/a"]),
        ] {
            assert!(
                covered.iter().all(|other| covers(filter, other)),
                "{filter}"
            );
            assert!(
                !others.iter().any(|other| covers(filter, other)),
                "{filter}"
            );
        }
    }
}
