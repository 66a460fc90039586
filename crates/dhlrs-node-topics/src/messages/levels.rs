//! The levels of topics, and the labels of paths.

use dhlrs_path::{Path, Pattern, PatternStep};
use dhlrs_transport::TransportUrl;
use percent_encoding::percent_decode_str;

use super::filters::{covers, overlap};

const EXAMPLES: &str = "as in 'main/devices.*=mqtt://HOST/zigbee2mqtt' or 'main/devices.{id}=mqtt://HOST/tele/{id}/SENSOR'";

/// Maps the topics of a URL to the paths of a pattern, and back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TopicMap {
    /// The pattern, with `*` for each placeholder.
    pub(super) pattern: Pattern,
    /// The origin of each step of the pattern.
    steps: Vec<Origin>,
    pub(crate) filter: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Origin {
    Label(String),
    /// The level with this index.
    Level(usize),
    /// All levels from this index on.
    Rest(usize),
}

impl TopicMap {
    /// The URL stands for the steps before the first `*`. Each further step is one level.
    pub(crate) fn new(pattern: &Pattern, url: &TransportUrl) -> Result<Self, String> {
        if url.path().contains(['*', '+']) {
            return Err(format!(
                "a topic must not have a wildcard: put it into the pattern, {EXAMPLES}. Write a literal `*` as %2A"
            ));
        }
        let mut levels = levels_of(url)?;
        if levels
            .first()
            .is_some_and(|first| first == "$share" || first == "$queue")
        {
            return Err("a shared subscription would give the store only some of the messages: specify the topic \
                without `$share` or `$queue`".to_owned());
        }
        let (mut steps, mut texts) = (Vec::new(), Vec::new());
        let mut is_in_url = true;
        for (step, text) in pattern.steps().zip(pattern.step_texts()) {
            let is_label = matches!(step, PatternStep::Label(_));
            is_in_url &= is_label;
            let (origin, level) = match step {
                _ if matches!(steps.last(), Some(Origin::Rest(_))) => {
                    return Err(format!(
                        "MQTT has no filter for {pattern}: `**` must be the last step"
                    ));
                }
                PatternStep::Label(label) if placeholder(&label).is_some() => {
                    let index = levels.iter().position(|level| *level == label);
                    let index = index.ok_or_else(|| {
                        format!("the topic must have {label} as a whole level, {EXAMPLES}")
                    })?;
                    levels[index] = "+".to_owned();
                    (Origin::Level(index), None)
                }
                PatternStep::Label(label) => {
                    let level = (!is_in_url).then(|| checked_level(&label).map(str::to_owned));
                    (Origin::Label(label.to_string()), level.transpose()?)
                }
                PatternStep::Any => (Origin::Level(levels.len()), Some("+".to_owned())),
                _ => (Origin::Rest(levels.len()), Some("#".to_owned())),
            };
            texts.push(if matches!(origin, Origin::Level(_)) {
                "*"
            } else {
                text
            });
            steps.push(origin);
            levels.extend(level);
        }
        // Only the URL's own text counts, so that %7B is a literal brace.
        let given = url.path().split('/').skip(1).zip(&levels);
        if let Some((_, level)) = given
            .into_iter()
            .find(|(raw, level)| raw.contains(['{', '}']) && *level != "+")
        {
            return Err(format!(
                "`{level}` must be a whole topic level and a step of the pattern, {EXAMPLES}"
            ));
        }
        if levels.is_empty() || steps.is_empty() || pattern.query().is_some() {
            return Err(format!(
                "expected a pattern of bag nodes and a topic, {EXAMPLES}"
            ));
        }
        Ok(Self {
            pattern: Pattern::parse(&texts.join(".")).map_err(|cause| cause.to_string())?,
            steps,
            filter: levels.join("/"),
        })
    }

    /// Returns the path of a topic that the filter matches. `label_of` converts a level.
    pub(super) fn path_of(
        &self,
        topic: &str,
        label_of: fn(&str) -> String,
    ) -> Result<Path<'static>, String> {
        let levels = Vec::from_iter(topic.split('/'));
        let mut labels = Vec::new();
        for step in &self.steps {
            let own = match step {
                Origin::Label(label) => {
                    labels.push(label.clone());
                    None
                }
                Origin::Level(index) => levels.get(*index..=*index),
                Origin::Rest(index) => levels.get(*index..),
            };
            labels.extend(own.into_iter().flatten().map(|level| label_of(level)));
        }
        if labels.is_empty() || labels.iter().any(String::is_empty) {
            return Err("its topic has an empty level, which cannot be a label".to_owned());
        }
        Path::from_labels(labels).map_err(|cause| format!("its topic cannot be a path: {cause}"))
    }

    /// Returns the topic of a path that the pattern matches. `level_of` converts a label.
    pub(super) fn topic_of(
        &self,
        path: &Path<'_>,
        level_of: fn(&str) -> &str,
    ) -> Result<String, String> {
        let mut levels = Vec::from_iter(
            self.filter
                .split('/')
                .filter(|level| *level != "#")
                .map(str::to_owned),
        );
        for (depth, step) in path.steps().enumerate() {
            let level =
                || checked_level(level_of(step.label().unwrap_or_default())).map(str::to_owned);
            match self.steps.get(depth).or(self.steps.last()) {
                Some(Origin::Level(index)) => levels[*index] = level()?,
                Some(Origin::Rest(_)) => levels.push(level()?),
                _ => {}
            }
        }
        let topic = levels.join("/");
        if !covers(&self.filter, &topic) {
            return Err("a topic must not begin with `$`".to_owned());
        }
        Ok(topic)
    }

    /// Returns the pattern that gives the same filter without placeholders.
    pub(crate) fn plain_pattern(&self) -> Option<String> {
        let mut texts = Vec::from_iter(
            self.pattern
                .literal_prefix()
                .step_texts()
                .map(str::to_owned),
        );
        for level in self
            .filter
            .split('/')
            .skip_while(|level| !matches!(*level, "+" | "#"))
        {
            texts.push(match level {
                "+" => "*".to_owned(),
                "#" => "**".to_owned(),
                label => Path::from_labels([label]).ok()?.to_string(),
            });
        }
        Some(texts.join("."))
    }

    /// The number of steps of the pattern.
    pub(super) const fn depth(&self) -> usize {
        self.steps.len()
    }

    /// Whether the pattern ends with `**`.
    pub(crate) fn is_deep(&self) -> bool {
        matches!(self.steps.last(), Some(Origin::Rest(_)))
    }

    /// Whether a record of one map can be, or be inside, a record of the other.
    pub(super) fn meets(&self, other: &Self) -> bool {
        self.steps.iter().zip(&other.steps).all(|pair| match pair {
            (Origin::Label(one), Origin::Label(other)) => one == other,
            _ => true,
        })
    }

    /// Whether a topic can belong to two maps that are not [deep](Self::is_deep).
    pub(crate) fn shares_topics_with(&self, other: &Self) -> bool {
        overlap(&self.filter, &other.filter)
    }
}

/// Returns the name in `{NAME}`.
pub(crate) fn placeholder(level: &str) -> Option<&str> {
    level
        .strip_prefix('{')?
        .strip_suffix('}')
        .filter(|name| !name.is_empty() && !name.contains(['{', '}']))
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
            (
                "s.{id}",
                "/tele/{id}/SENSOR",
                "tele/+/SENSOR",
                "tele/a/SENSOR",
                "s.a",
            ),
            ("s.{b}.x.{a}", "/{a}/t/{b}", "+/t/+", "1/t/2", "s.2.x.1"),
            ("s.{id}.**", "/z/{id}/y", "z/+/y/#", "z/a/y/b/c", "s.a.b.c"),
            ("s.*", "/%2A/%7Bid%7D", "*/{id}/+", "*/{id}/a", "s.a"),
            ("*.*", "", "+/+", "a/b", "a.b"),
            ("old.*", "//home", "/home/+", "/home/a", "old.a"),
        ] {
            let (pattern, url) = (
                pattern.parse().unwrap(),
                format!("mqtt://host{url}").parse().unwrap(),
            );
            let map = TopicMap::new(&pattern, &url).unwrap();
            assert_eq!(
                (
                    map.filter.as_str(),
                    map.path_of(topic, str::to_owned).unwrap().as_str()
                ),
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
            ("a.*", "/tele/*"),
            ("a.*", "/tele/{id}"),
            ("a.{id}", "/tele"),
            ("a.{id}", "/tele/x{id}"),
            ("a.{id}", "/{id}/{id}"),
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
