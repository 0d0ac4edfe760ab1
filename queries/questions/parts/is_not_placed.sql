-- Whether an order `o` is still a cart, or was given up.
  o.is_paid IS NOT TRUE AND o.status ~* 'cart|basket|checkout|draft|cancel|void|expired'
