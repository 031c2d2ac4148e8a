-- Finds the last certificate of a scope without reading the others. Earlier programs keep the index up to date.
CREATE INDEX certificates_term ON certificates (term, round);
INSERT INTO gossip_price_versions VALUES (3, 0);
