//! One line of the table: ours, the floor and the peers.

use crate::peers::{Figures, PEERS};

/// By this factor a time may miss its aim before the run fails.
const TOLERANCE: f64 = 1.2;

/// One measurement: the minimum over all rounds.
pub(crate) struct Measure {
    name: &'static str,
    unit: Unit,
    ours: f64,
    /// The least that does the same, where there is such a thing.
    floor: Option<f64>,
    /// So many times the floor; without one as it stands.
    pub(crate) aim: Option<f64>,
    /// Which peers are to take more.
    pub(crate) below: &'static [&'static str],
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unit {
    Ns,
    Bytes,
}

impl Measure {
    pub(crate) const fn new(name: &'static str, unit: Unit, aim: Option<f64>) -> Self {
        Self {
            name,
            unit,
            ours: f64::INFINITY,
            floor: None,
            aim,
            below: &[],
        }
    }

    pub(crate) const fn below(mut self, peers: &'static [&'static str]) -> Self {
        self.below = peers;
        self
    }

    pub(crate) const fn name(&self) -> &'static str {
        self.name
    }

    pub(crate) fn add(&mut self, ours: f64, floor: Option<f64>) {
        self.ours = self.ours.min(ours);
        self.floor = match (self.floor, floor) {
            (Some(least), Some(floor)) => Some(least.min(floor)),
            (least, floor) => least.or(floor),
        };
    }

    pub(crate) const fn floor(&self) -> Option<f64> {
        self.floor
    }

    fn ratio(&self) -> Option<f64> {
        self.floor.map(|floor| self.ours / floor)
    }

    /// Whether the aim is met; `None` if there is none.
    fn is_met(&self, figures: &Figures) -> Option<bool> {
        self.is_within(figures, 1.0)
    }

    /// Whether the aim is met, or missed by no more than this factor.
    fn is_within(&self, figures: &Figures, factor: f64) -> Option<bool> {
        let is_small = (self.aim).map(|aim| self.ratio().unwrap_or(self.ours) <= aim * factor);
        let is_below = |peer: &&str| {
            let figure = figures.get(&(self.name, (*peer).to_owned()));
            figure.is_none_or(|figure| self.ours < *figure * factor)
        };
        match (is_small, self.below) {
            (None, []) => None,
            (is_small, below) => Some(is_small != Some(false) && below.iter().all(is_below)),
        }
    }

    /// Whether the run has failed by it.
    pub(crate) fn fails(&self, figures: &Figures) -> bool {
        let factor = match self.unit {
            Unit::Ns => TOLERANCE,
            Unit::Bytes => 1.0,
        };
        self.is_within(figures, factor) == Some(false)
    }

    pub(crate) fn head() -> String {
        let peers: String = PEERS.iter().map(|peer| format!("{peer:>10}")).collect();
        format!(
            "{:<46} {:>8} {:>8} {:>6} {:>8}  {:<6} {peers}",
            "of one set or event", "ours", "floor", "ratio", "aim", ""
        )
    }

    pub(crate) fn row(&self, figures: &Figures) -> String {
        let number = |value: f64| match self.unit {
            Unit::Ns if value >= 1e6 => format!("{:.1} ms", value / 1e6),
            Unit::Ns => format!("{value:.0} ns"),
            Unit::Bytes => format!("{value:.1} B"),
        };
        let or_none = |text: Option<String>| text.unwrap_or("-".to_owned());
        let aim = self.aim.map(|aim| match self.floor {
            Some(_) => format!("{aim:.2} x"),
            None => number(aim),
        });
        let met = match self.is_met(figures) {
            Some(true) => "met",
            Some(false) => "MISSED",
            None => "",
        };
        let peers = PEERS.iter().map(|peer| {
            let figure = figures.get(&(self.name, (*peer).to_owned()));
            format!("{:>10}", or_none(figure.map(|figure| number(*figure))))
        });
        format!(
            "{:<46} {:>8} {:>8} {:>6} {:>8}  {met:<6} {}",
            self.name,
            number(self.ours),
            or_none(self.floor.map(number)),
            or_none(self.ratio().map(|ratio| format!("{ratio:.2}"))),
            or_none(aim),
            peers.collect::<String>()
        )
    }

    /// One object for each peer; one without a peer if there is none.
    pub(crate) fn json(&self, figures: &Figures) -> Vec<String> {
        let number =
            |value: Option<f64>| value.map_or("null".to_owned(), |value| format!("{value:.3}"));
        let unit = match self.unit {
            Unit::Ns => "ns",
            Unit::Bytes => "bytes",
        };
        let object = |peer: Option<(&str, f64)>| {
            format!(
                r#"{{"measure":"{}","ours_{unit}":{:.3},"floor_{unit}":{},"peer":{},"peer_{unit}":{},"ratio":{},"aim":{},"met":{}}}"#,
                self.name,
                self.ours,
                number(self.floor),
                peer.map_or("null".to_owned(), |(peer, _)| format!(r#""{peer}""#)),
                number(peer.map(|(_, figure)| figure)),
                number(self.ratio()),
                number(self.aim),
                (self.is_met(figures)).map_or("null".to_owned(), |met| met.to_string()),
            )
        };
        let known = PEERS.iter().filter_map(|peer| {
            let figure = figures.get(&(self.name, (*peer).to_owned()))?;
            Some(object(Some((peer, *figure))))
        });
        let lines: Vec<String> = known.collect();
        match lines.is_empty() {
            true => vec![object(None)],
            false => lines,
        }
    }
}
