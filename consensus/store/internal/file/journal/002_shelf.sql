-- Certificates that lack their quorum by the roster in force. Earlier programs ignore them.
CREATE TABLE shelf (
	number INTEGER PRIMARY KEY,
	root BLOB NOT NULL UNIQUE,
	since INTEGER NOT NULL, -- the round in which it was shelved
	completed INTEGER NOT NULL,
	report BLOB NOT NULL    -- as in the table reports
) STRICT;
INSERT INTO gossip_price_versions VALUES (2, 0);
