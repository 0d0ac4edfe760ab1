-- Whether the status of a payment `p` says that it is authorised and not captured.
  p.status_word ~* '^(pre.?auth(ori[sz]ed)?|authori[sz]ed|(requires|awaiting|pending).?capture|uncaptured|held)$'
