//! A goal: a figure or a ratio of a scenario, and the bound that it should keep.

use crate::figures::Figure;
use crate::results::{Results, Series, Spread};
use crate::sides::Side;

#[derive(Clone, Copy)]
pub(crate) enum Bound {
    AtLeast(f64),
    AtMost(f64),
}

#[derive(Clone)]
pub(crate) struct Goal {
    pub(crate) figure: Figure,
    pub(crate) series: Series,
    /// The divisor of a ratio.
    pub(crate) by: Option<Series>,
    /// Without one, the value is shown for comparison.
    pub(crate) bound: Option<Bound>,
}

impl Goal {
    pub(crate) fn new(figure: Figure, case: &str, side: Side) -> Goal {
        Goal { figure, series: Series::new(case, side), by: None, bound: None }
    }

    /// Divided by the figure of another side in the same case.
    pub(crate) fn by(self, side: Side) -> Goal {
        Goal { by: Some(Series::new(&self.series.case, side)), ..self }
    }

    /// Divided by the figure of another case.
    pub(crate) fn by_case(self, case: &str, side: Side) -> Goal {
        Goal { by: Some(Series::new(case, side)), ..self }
    }

    pub(crate) fn at_least(self, bound: f64) -> Goal {
        Goal { bound: Some(Bound::AtLeast(bound)), ..self }
    }

    pub(crate) fn at_most(self, bound: f64) -> Goal {
        Goal { bound: Some(Bound::AtMost(bound)), ..self }
    }

    pub(crate) fn value(&self, results: &Results) -> Option<Spread> {
        match &self.by {
            Some(by) => results.ratio(&self.series, by, self.figure),
            None => results.value(&self.series, self.figure),
        }
    }

    /// The same goal for the build that --other names.
    pub(crate) fn for_other_build(&self) -> Option<Goal> {
        let series = Series::new(&self.series.case, self.series.side.other()?);
        let by = self.by.as_ref().map(|by| Series::new(&by.case, by.side.other().unwrap_or(by.side)));
        Some(Goal { series, by, ..*self })
    }

    pub(crate) fn verdict(&self, results: &Results) -> &'static str {
        match (self.bound, self.value(results)) {
            (_, None) => "not measured",
            (None, _) => "",
            (Some(Bound::AtLeast(bound)), Some(value)) if value.middle >= bound => "met",
            (Some(Bound::AtMost(bound)), Some(value)) if value.middle <= bound => "met",
            _ => "**missed**",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::figures::REQUESTS;

    #[test]
    fn goals_are_met_missed_or_not_measured() {
        let results = Results::default()
            .with("a", Side::OttlaDisk, "requests=4 seconds=1")
            .with("a", Side::OtherDisk, "requests=3 seconds=1")
            .with("a", Side::Sink, "requests=2 seconds=1");
        let goal = || Goal::new(REQUESTS, "a", Side::OttlaDisk).by(Side::Sink);
        assert_eq!(goal().at_least(2.0).verdict(&results), "met");
        assert_eq!(goal().at_least(2.1).verdict(&results), "**missed**");
        assert_eq!(goal().at_most(2.0).verdict(&results), "met");
        assert_eq!(goal().at_most(1.9).verdict(&results), "**missed**");
        assert_eq!(goal().by(Side::KafkaFlush).at_most(0.5).verdict(&results), "not measured");
        assert_eq!(goal().for_other_build().unwrap().value(&results).unwrap().middle, 1.5);
    }
}
