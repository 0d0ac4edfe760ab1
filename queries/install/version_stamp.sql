-- The versions that this schema has had. The highest one is the current one.

CREATE TABLE IF NOT EXISTS unstuck.schema_version (
  version      integer     PRIMARY KEY,
  installed_at timestamptz NOT NULL DEFAULT pg_catalog.now(),
  installed_by text        NOT NULL DEFAULT session_user
);
COMMENT ON TABLE unstuck.schema_version IS 'The versions of schema unstuck that were installed here. The highest is the current one.';
REVOKE ALL ON unstuck.schema_version FROM PUBLIC;
GRANT SELECT ON unstuck.schema_version TO unstuck_reader;
INSERT INTO unstuck.schema_version (version) VALUES ({schema version}) ON CONFLICT (version) DO NOTHING;
