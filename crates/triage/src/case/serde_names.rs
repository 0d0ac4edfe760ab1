//! Parses status names that other systems may spell differently. An unknown name is never mistaken
//! for a known one.

/// A payment's status, in lower case as services write it.
pub(super) mod status {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use payments::payment::PaymentStatus;

    #[expect(clippy::ref_option, reason = "the signature that serde asks for")]
    pub(in crate::case) fn serialize<S: Serializer>(
        status: &Option<PaymentStatus>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        status
            .as_ref()
            .map(|status| status.to_string().to_ascii_lowercase())
            .serialize(to)
    }

    pub(in crate::case) fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Option<PaymentStatus>, D::Error> {
        let word = Option::<String>::deserialize(from)?;
        Ok(word.map(|word| PaymentStatus::from(word.trim().to_ascii_lowercase().as_str())))
    }
}

/// The provider-neutral state of a charge.
pub(super) mod class {
    use serde::de::IntoDeserializer;
    use serde::de::value::{Error, StrDeserializer};
    use serde::{Deserialize, Deserializer};

    use payments::evidence::ChargeStatusClass;

    pub(in crate::case) fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Option<ChargeStatusClass>, D::Error> {
        let word = Option::<String>::deserialize(from)?;
        // An unknown state is never final.
        Ok(word.map(|word| parse(&word).unwrap_or(ChargeStatusClass::Unrecognised)))
    }

    pub(in crate::case) fn parse(word: &str) -> Option<ChargeStatusClass> {
        let word = word.trim().to_ascii_lowercase().replace([' ', '-'], "_");
        let word: StrDeserializer<'_, Error> = word.as_str().into_deserializer();
        ChargeStatusClass::deserialize(word).ok()
    }
}
