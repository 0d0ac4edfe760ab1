//! What is masked in a recording, and what stays.

use safetext::mask::SensitiveDataMasker;

fn hidden(text: &str) -> String {
    SensitiveDataMasker::default().mask_text(text).into_owned()
}

#[test]
fn what_names_a_customer_or_opens_a_door_is_masked() {
    for (text, kept) in [
        ("mail dana@example.org now", "mail <e-mail 1> now"),
        (
            "card 4111 1111 1111 1111 declined",
            "card <card 1> declined",
        ),
        ("5555555555554444", "<card 1>"),
        ("customer_id=991 called", "customer_id=<customer 1> called"),
        ("cus_9s6XKzkNRiz8i3", "<customer 1>"),
        (
            "postgres://ops:hunter2@db/payments",
            "postgres://<secret 1>@db/payments",
        ),
        (
            "Authorization: Bearer abc.def",
            "Authorization: Bearer <secret 1>",
        ),
        ("used sk_live_51Habcdefgh here", "used <secret 1> here"),
        (
            "password=hunter2, sslmode=off",
            "password=<secret 1>, sslmode=off",
        ),
    ] {
        assert_eq!(hidden(text), kept);
    }
}

#[test]
fn ids_amounts_times_and_hashes_stay() {
    for text in [
        "shop-eu/ord-88213-7Q4K91",
        "pay:shop-eu:ord-88213-7Q4K91",
        "ch_77ab",
        "2026-11-30T14:03:27.123456Z",
        "4111111111111112",
        "9f4111111111111111ab",
        "column amount is float8, the contract says int8",
        "idempotency_keys",
    ] {
        assert_eq!(hidden(text), text);
    }
}

#[test]
fn the_same_text_gets_the_same_mask_and_another_text_another() {
    let mut masks = SensitiveDataMasker::default();
    assert_eq!(
        masks.mask_text("a@b.org c@d.org a@b.org"),
        "<e-mail 1> <e-mail 2> <e-mail 1>"
    );
    assert_eq!(masks.mask_text("c@d.org"), "<e-mail 2>");
    assert_eq!(
        masks.mask_text("<e-mail 2>"),
        "<e-mail 2>",
        "a mask stays as it is"
    );
}

#[test]
fn an_id_keeps_its_digits_and_a_number_that_was_given_is_not_given_again() {
    let mut masks = SensitiveDataMasker::default();
    masks.reserve_mask_numbers_used_in_text(
        "asked by <customer 7>, <e-mail 2>, <b 90>, <customer x>",
    );
    assert_eq!(
        masks.mask_personal_data_in_id("user:a@b.org/4111111111111111"),
        "user:<e-mail 8>/4111111111111111"
    );
    assert_eq!(masks.mask_customer_id("90210"), "<customer 9>");
    assert_eq!(
        (
            masks.mask_customer_id("90210"),
            masks.mask_customer_id("<customer 7>")
        ),
        ("<customer 9>".into(), "<customer 7>".into())
    );
}
