//! Chance that comes out the same every time: one history a seed.

/// A generator of numbers (SplitMix64).
pub(super) struct Dice(u64);

impl Dice {
    pub(super) fn new(seed: u64) -> Self {
        Self(seed.wrapping_mul(0x9E37_79B9_7F4A_7C15) ^ 0x5DEE_CE66_D1CE_4E5B)
    }

    fn roll(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        mixed ^ (mixed >> 31)
    }

    /// A number from `from` to `to`, both possible.
    pub(super) fn between(&mut self, from: u64, to: u64) -> u64 {
        from + self.roll() % (to - from + 1)
    }

    /// A place in a list of so many.
    pub(super) fn place(&mut self, len: usize) -> usize {
        usize::try_from(self.between(0, u64::try_from(len).unwrap() - 1)).unwrap()
    }

    /// True in so many of a hundred rolls.
    pub(super) fn percent(&mut self, chance: u64) -> bool {
        self.roll() % 100 < chance
    }

    /// One of them; each row says how often of all.
    pub(super) fn pick<T: Copy>(&mut self, table: &[(u64, T)]) -> T {
        let mut left = self.roll() % table.iter().map(|(weight, _)| weight).sum::<u64>();
        for (weight, one) in table {
            if left < *weight {
                return *one;
            }
            left -= weight;
        }
        unreachable!("the weights are summed up above")
    }

    /// Mixes the rows of a source.
    pub(super) fn shuffle<T>(&mut self, rows: &mut [T]) {
        for nth in (1..rows.len()).rev() {
            rows.swap(nth, self.place(nth + 1));
        }
    }
}
