-- Says whether a network's prices are live or recorded.
CREATE TABLE price_kinds (network TEXT PRIMARY KEY, kind TEXT NOT NULL) STRICT;
INSERT INTO gossip_price_versions (number, oldest) VALUES (2, 0);
