//! The levels of topics, and the labels of paths.

use dhlrs_path::{Path, Pattern, PatternStep};
use dhlrs_transport::TransportUrl;
use percent_encoding::percent_decode_str;

/// Maps the topics below a URL's path to the paths below the fixed beginning of a pattern.
#[derive(Debug)]
pub(crate) struct TopicMap<'a> {
    pattern: &'a Pattern,
    /// The number of levels in the URL.
    depth: usize,
    pub(super) filter: String,
}

impl<'a> TopicMap<'a> {
    pub(crate) fn new(pattern: &'a Pattern, url: &TransportUrl) -> Result<Self, String> {
        let mut levels = levels_of(url)?;
        let depth = levels.len();
        if matches!(
            levels.first().map(String::as_str),
            Some("$share" | "$queue")
        ) {
            return Err("a shared subscription would give the store only some of the messages: specify the topic \
                without `$share` or `$queue`".to_owned());
        }
        let mut steps = pattern
            .steps()
            .skip(pattern.literal_prefix().depth())
            .peekable();
        while let Some(step) = steps.next() {
            levels.push(match step {
                PatternStep::Any => "+".to_owned(),
                PatternStep::AnyDepth if steps.peek().is_none() => "#".to_owned(),
                PatternStep::Label(label) => checked_level(&label)?.to_owned(),
                _ => {
                    return Err(format!(
                        "MQTT has no filter for {pattern}: `**` must be the last step"
                    ));
                }
            });
        }
        if levels.is_empty() || pattern.query().is_some() {
            return Err("expected a pattern of bag nodes and a topic, as in 'main/devices.*=mqtt://HOST/zigbee2mqtt'".to_owned());
        }
        Ok(Self {
            pattern,
            depth,
            filter: levels.join("/"),
        })
    }

    pub(super) fn path_of(&self, topic: &str) -> Result<Path<'static>, String> {
        let mut path = self.pattern.literal_prefix().into_owned();
        for level in topic.split('/').skip(self.depth) {
            if level.is_empty() {
                return Err("its topic has an empty level, which cannot be a label".to_owned());
            }
            path = path
                .child(level)
                .map_err(|cause| format!("its topic cannot be a path: {cause}"))?;
        }
        if path.is_root() || !self.pattern.matches_path(&path) {
            return Err(format!(
                "its topic does not map to a record of {}",
                self.pattern
            ));
        }
        Ok(path)
    }
}

/// Returns the decoded levels of a URL's path. A slash at the end adds none.
pub(super) fn levels_of(url: &TransportUrl) -> Result<Vec<String>, String> {
    if url.key().is_some() || url.history() {
        return Err("an MQTT URL cannot have options".to_owned());
    }
    let level = |text: &str| {
        let level = percent_decode_str(text)
            .decode_utf8()
            .map_err(|_| format!("`{text}` is not UTF-8"))?;
        Ok(checked_level(&level)?.to_owned())
    };
    url.path()
        .split_terminator('/')
        .skip(1)
        .map(level)
        .collect()
}

/// Refuses a text that would be several levels, or a wildcard. Brokers close the connection on control characters.
pub(super) fn checked_level(text: &str) -> Result<&str, String> {
    let is_special = |letter: char| {
        matches!(letter, '/' | '+' | '#') || letter.is_control() || is_noncharacter(letter)
    };
    if text.contains(is_special) {
        return Err(format!(
            "{text:?} is not one level of a topic: it must not contain `/`, `+`, `#` or control characters"
        ));
    }
    Ok(text)
}

fn is_noncharacter(letter: char) -> bool {
    matches!(letter, '\u{fdd0}'..='\u{fdef}') || u32::from(letter) & 0xfffe == 0xfffe
}

/// Whether a record of one pattern can contain a record of the other, so that its message would replace both.
pub(crate) fn are_nested(one: &Pattern, other: &Pattern) -> bool {
    let mut pairs = one.steps().zip(other.steps());
    one.steps().count() != other.steps().count()
        && pairs.all(|pair| match pair {
            (PatternStep::Label(one), PatternStep::Label(other)) => one == other,
            _ => true,
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_and_a_pattern_give_a_filter_and_a_path() {
        for (pattern, url, filter, topic, path) in [
            ("devices.*", "/z2m", "z2m/+", "z2m/a.b", r"devices.a\.b"),
            (
                "wills.*.LWT",
                "/tele/",
                "tele/+/LWT",
                "tele/küche/LWT",
                "wills.küche.LWT",
            ),
            ("broker.**", "/$SYS", "$SYS/#", "$SYS/a/*", r"broker.a.\*"),
            (
                "door",
                "/my%20shop/door",
                "my shop/door",
                "my shop/door",
                "door",
            ),
            ("*.*", "", "+/+", "a/b", "a.b"),
            ("old.*", "//home", "/home/+", "/home/a", "old.a"),
        ] {
            let (pattern, url) = (
                pattern.parse().unwrap(),
                format!("mqtt://host{url}").parse().unwrap(),
            );
            let map = TopicMap::new(&pattern, &url).unwrap();
            assert_eq!(
                (map.filter.as_str(), map.path_of(topic).unwrap().as_str()),
                (filter, path)
            );
        }
    }

    #[test]
    fn wildcards_belong_into_the_pattern() {
        for (pattern, url) in [
            ("a.*", "/tele/+"),
            ("a.*", "/tele/%23"),
            ("a.**.b", "/tele"),
            ("a", ""),
            ("a.*", "/tele?history"),
        ] {
            let (pattern, url) = (
                pattern.parse().unwrap(),
                format!("mqtt://host{url}").parse().unwrap(),
            );
            TopicMap::new(&pattern, &url).unwrap_err();
        }
    }
}
