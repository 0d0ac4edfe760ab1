-- What an order's status means by its name alone, or NULL. `s.letters` is the status in lower case without `_`, `-` and spaces.
    CASE
      WHEN s.letters ~ '^(partial|part(ial|ially|ly)?(paid|refunded)|deposit(paid|received)?)$' THEN 'partly_paid'
      WHEN s.letters ~ '^((fully)?refunded|returned|disputed|charged?back)$' THEN 'refunded'
      WHEN s.letters ~ '^(partially|partly)?(packed|shipped|dispatched|intransit|delivered|fulfilled|completed?)$' THEN 'later_status'
      WHEN s.letters ~ '^(order|payment|wc)?(cancell?ed(by.*)?|void(ed)?|rejected|storniert|annul(é|e|l)[a-zé]*|cancelad[oa]|geannuleerd)$' THEN 'cancelled'
      WHEN s.letters ~ '^(order|payment)?(expired|abandoned)$' THEN 'expired'
      WHEN s.letters ~ '^(order|payment)?(failed|declined)$' THEN 'payment_failed'
      WHEN s.letters ~ '^(cart|basket|checkout|draft)$' THEN 'not_placed'
      WHEN s.letters ~ '^(unpaid|notpaid|(pending|awaiting|waitingfor|arranging)payment|paymentpending)$' OR s.order_status = '' THEN 'unpaid'
      WHEN s.letters ~ '^(new|created|open|pending)$' THEN 'first_status'
    END
