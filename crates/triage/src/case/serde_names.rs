//! Parses status names that other systems may spell differently. An unknown name is never mistaken
//! for a known one.

/// A payment's status, in lower case as services write it.
pub(crate) mod status {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use payments::payment::PaymentStatus;

    #[expect(clippy::ref_option, reason = "the signature that serde asks for")]
    pub(crate) fn serialize<S: Serializer>(
        status: &Option<PaymentStatus>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        status
            .as_ref()
            .map(|status| status.to_string().to_ascii_lowercase())
            .serialize(to)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Option<PaymentStatus>, D::Error> {
        let word = Option::<String>::deserialize(from)?;
        Ok(word.map(|word| PaymentStatus::from(word.trim().to_ascii_lowercase().as_str())))
    }
}
