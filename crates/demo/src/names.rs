//! Generates realistic ids and amounts. The same seed gives the same values.

use fastrand::Rng;

/// A payment that a client requests, with the idempotency key that it uses for every retry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Purchase {
    pub scope: String,
    pub key: String,
    pub order: String,
    pub customer: String,
    /// The amount in minor units.
    pub amount: i64,
    pub currency: &'static str,
}

/// A shop of the demo, which determines a purchase's idempotency scope and currency.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Shop {
    Europe,
    Japan,
    Kuwait,
    /// A second European shop of the demo, whose API client has a bug.
    Partner,
}

impl Shop {
    fn idempotency_scope(self) -> &'static str {
        match self {
            Self::Europe => "shop-eu",
            Self::Japan => "shop-jp",
            Self::Kuwait => "shop-kw",
            Self::Partner => "partner-fit",
        }
    }

    fn currency(self) -> &'static str {
        match self {
            Self::Europe | Self::Partner => "EUR",
            Self::Japan => "JPY",
            Self::Kuwait => "KWD",
        }
    }

    /// Generates a realistic order total in minor units.
    fn random_amount(self, rng: &mut Rng) -> i64 {
        match self {
            Self::Europe | Self::Partner => rng.i64(19..250) * 100 - 5,
            Self::Japan => rng.i64(12..260) * 100,
            Self::Kuwait => rng.i64(18..160) * 250,
        }
    }
}

/// The first order number of a simulated incident. It is far from `FIRST_TRAFFIC_ORDER_NUMBER`, where the orders of the
/// background traffic begin.
const FIRST_INCIDENT_ORDER_NUMBER: u64 = 88_213;
const FIRST_TRAFFIC_ORDER_NUMBER: u64 = 91_000;

/// Generates the nth purchase of a simulated incident. Consecutive seeds produce no common order number.
pub(super) fn generate_incident_purchase(seed: u64, nth: u64, shop: Shop) -> Purchase {
    generate_purchase(
        seed,
        FIRST_INCIDENT_ORDER_NUMBER + nth * 4 + seed.wrapping_add(1) % 4,
        shop,
    )
}

/// Returns the nth purchase of the background traffic, and a random generator for its client's
/// behaviour.
pub(super) fn generate_traffic_purchase(seed: u64, nth: u64) -> (Purchase, Rng) {
    generate_ordinary_purchase(seed, FIRST_TRAFFIC_ORDER_NUMBER + nth)
}

/// Like [`generate_traffic_purchase`], but counts back from the last purchase before the demo began.
pub(super) fn generate_past_purchase(seed: u64, nth: u64) -> (Purchase, Rng) {
    generate_ordinary_purchase(seed, FIRST_INCIDENT_ORDER_NUMBER - 1 - nth)
}

fn generate_ordinary_purchase(seed: u64, order: u64) -> (Purchase, Rng) {
    let mut rng = seeded_rng(seed, order ^ 0x7aff);
    let shop = match rng.u8(0..100) {
        0..76 => Shop::Europe,
        76..90 => Shop::Japan,
        _ => Shop::Partner,
    };
    (generate_purchase(seed, order, shop), rng)
}

fn generate_purchase(seed: u64, order: u64, shop: Shop) -> Purchase {
    let mut rng = seeded_rng(seed, order);
    Purchase {
        scope: shop.idempotency_scope().to_owned(),
        key: random_idempotency_key(&mut rng),
        order: format!("ord_{order}"),
        customer: format!(
            "cus_{}",
            random_readable_code(&mut rng, 6).to_ascii_lowercase()
        ),
        amount: shop.random_amount(&mut rng),
        currency: shop.currency(),
    }
}

fn seeded_rng(seed: u64, salt: u64) -> Rng {
    Rng::with_seed(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15).wrapping_add(salt))
}

/// Generates a key such as `7Q4K-91DM-X2PZ`. It avoids letters that look like digits, so that it
/// can be read out on the phone.
fn random_idempotency_key(rng: &mut Rng) -> String {
    [
        random_readable_code(rng, 4),
        random_readable_code(rng, 4),
        random_readable_code(rng, 4),
    ]
    .join("-")
}

/// Derives the nth replacement for `key`, for a client that makes a new key for every attempt.
pub(super) fn derive_replacement_key(key: &str, nth: usize) -> String {
    let salt = key.bytes().fold(0_u64, |sum, byte| {
        sum.wrapping_mul(31).wrapping_add(u64::from(byte))
    });
    self::random_idempotency_key(&mut seeded_rng(
        salt,
        u64::try_from(nth).unwrap_or(u64::MAX),
    ))
}

fn random_readable_code(rng: &mut Rng, letters: usize) -> String {
    const UNAMBIGUOUS_CHARS: [char; 30] = [
        '2', '3', '4', '5', '6', '7', '8', '9', 'A', 'B', 'C', 'D', 'E', 'F', 'G', 'H', 'J', 'K',
        'M', 'N', 'P', 'Q', 'R', 'S', 'T', 'V', 'W', 'X', 'Y', 'Z',
    ];
    std::iter::repeat_with(|| rng.choice(UNAMBIGUOUS_CHARS).unwrap_or('X'))
        .take(letters)
        .collect()
}
