//! A piecewise linear function, used for the offset between two clocks.

/// Points in ascending order of x; both coordinates have any integer unit.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct PiecewiseLinear(Vec<(i64, i64)>);

impl PiecewiseLinear {
    /// The function through `points`. Of points with equal x only the lowest counts.
    pub(super) fn new(mut points: Vec<(i64, i64)>) -> Self {
        points.sort_unstable();
        points.dedup_by_key(|point| point.0);
        Self(points)
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// y at `x`; constant before the first and after the last point.
    pub(super) fn at(&self, x: i64) -> i64 {
        let after = self.0.partition_point(|point| point.0 <= x);
        match (after.checked_sub(1).and_then(|before| self.0.get(before)), self.0.get(after)) {
            (Some(&(from, low)), Some(&(to, high))) => {
                let share = i128::from(high - low) * i128::from(x - from) / i128::from(to - from);
                low + share as i64
            }
            (Some(&(_, y)), None) | (None, Some(&(_, y))) => y,
            (None, None) => 0,
        }
    }

    /// Lowers each point to what its neighbours allow if y changes by at most `ppm` millionths of x. This removes network delays from a
    /// measured clock offset: only points with the shortest delays remain relevant.
    pub(super) fn envelope(mut self, ppm: i64) -> Self {
        let allow = |point: &mut (i64, i64), neighbour: (i64, i64)| {
            let distance = (point.0 - neighbour.0).abs();
            point.1 = point.1.min(neighbour.1 + distance / 1_000_000 * ppm + distance % 1_000_000 * ppm / 1_000_000);
        };
        for index in 1..self.0.len() {
            let neighbour = self.0[index - 1];
            allow(&mut self.0[index], neighbour);
        }

        for index in (1..self.0.len()).rev() {
            let neighbour = self.0[index];
            allow(&mut self.0[index - 1], neighbour);
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_interpolated_and_constant_outside_the_points() {
        let line = PiecewiseLinear::new(vec![(20, 200), (10, 100), (20, 300)]);
        assert_eq!([0, 10, 15, 20, 99].map(|x| line.at(x)), [100, 100, 150, 200, 200]);
        assert_eq!(PiecewiseLinear::default().at(5), 0);
    }

    #[test]
    fn envelope_removes_delays_and_keeps_drift() {
        let line = PiecewiseLinear::new(vec![(0, 50), (1_000_000, 5000), (2_000_000, 250)]).envelope(100);
        assert_eq!([0, 1_000_000, 2_000_000].map(|x| line.at(x)), [50, 150, 250]);
    }
}
