-- In the order of its positions this table is the feed, and by artifact it is the history.
CREATE TABLE transitions (position bigserial PRIMARY KEY, id text NOT NULL UNIQUE, artifact text NOT NULL, body text NOT NULL);
CREATE INDEX history ON transitions (artifact, position);
CREATE TABLE refs (artifact text, ref text, state text NOT NULL, PRIMARY KEY (artifact, ref));
CREATE TABLE artifacts (id text PRIMARY KEY, status text NOT NULL, version bigint NOT NULL);

-- A repeated transition id fails the first statement.
CREATE FUNCTION post(artifact_id text, transition_id text, ref_key text, content text) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    new_version bigint;
BEGIN
    INSERT INTO transitions (id, artifact, body) VALUES (transition_id, artifact_id, content) RETURNING position INTO new_version;
    INSERT INTO refs VALUES (artifact_id, ref_key, 'pending') ON CONFLICT DO NOTHING;
    INSERT INTO artifacts VALUES (artifact_id, 'in_review', new_version)
        ON CONFLICT (id) DO UPDATE SET status = excluded.status, version = excluded.version;
    RETURN new_version;
END $$;
