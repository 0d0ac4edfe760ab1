-- Recent changes to the service, newest first. The newest events of each kind are read, so that
-- frequent job runs do not push out a deploy.
-- $1 timestamptz: changes since then; $2 bigint: the row limit.
-- roles: service_events
SELECT newest.at, newest.kind, newest.what, newest.who
FROM (VALUES ('deploy', 2), ('config', 4), ('sweeper', 8), ('recoverer', 8)) AS room (kind, one_in)
CROSS JOIN LATERAL (
  SELECT e.at, e.kind, e.what, e.who, e.id_raw
  FROM service_events e
  WHERE e.kind = room.kind AND e.at_raw >= {$1 as service_events.at}
  ORDER BY e.at_raw DESC, e.id_raw DESC
  LIMIT $2::bigint / room.one_in
) newest
ORDER BY newest.at DESC, newest.id_raw DESC
LIMIT $2::bigint
