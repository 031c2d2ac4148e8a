# This file is the source of truth for the Postgres schema. `gossip-price migrate` applies it, making additive
# changes only. If you change an existing column, index, constraint or comment, it prints the SQL for you to run.
# It refuses an edit that would spoil rows, and warns about a block or attribute that has no effect. What you remove
# here stays in the database. See "Edit the schema" in docs/guides/database.md.
#
# Older nodes insert rows without any column that is added later, so a new column in prices needs one of:
#
#   null    = true                       the value is optional
#   default = 0                          the same value for every row
#   fill    = sql("highest - lowest")    computed from the row's other columns, never null
#
# With fill, `migrate` adds the column, backfills existing rows, and creates a trigger that fills the rows
# inserted by older nodes. A fill can use another one only if its own column's name sorts after the other's.
#
# These blocks and attributes are supported, in Atlas's HCL syntax. Refer to a type of your own as sql("NAME").
#
#   table         schema, comment, depends_on, and the blocks below
#   column        type, null, default, fill, as, identity, comment
#   primary_key   columns, include
#   index         columns or on, unique, type, where, include, nulls_distinct, page_per_range, comment
#   unique        columns or on, include, nulls_distinct, comment
#   check         expr
#   foreign_key   columns, ref_columns, on_update, on_delete
#   partition     type, and columns or by; for prices, use `migrate --partition` instead
#
# `migrate` also makes autovacuum run after every 20,000 inserts, because candles are fast only on vacuumed rows.
# To override that, give the table its own autovacuum_vacuum_insert_* settings.
#
# A column for your own queries needs only this file. To add one that nodes write and serve, edit three files:
#
#   this file                       add the column, with a comment
#   consensus/row.go                add a Row field with the column's name in JSON; set it in Certificate.Row
#   migrations/columns/columns.go   add an entry to table; append .orNull() if the column has null = true
#
# The SQL statements, and the privileges that `migrate` grants to node roles, are generated from that entry.
# SQLite also needs a migration in consensus/store/internal/file/prices, with `minVersion` set to its number
# (see consensus/store/internal/file/versions.go). SQLite migrations don't support fill, so write an UPDATE
# and a trigger. Document the column in docs/guides/prices.md. This command reports anything missing in the
# code:
#
#   go test -run TestTableMatches ./migrations/columns ./consensus/store
#
# The API and `prices --json` include the new field automatically. CSV columns are listed in
# consensus/store/csv.go, where a new one goes last. Also update the tests that spell out a whole row or GRANT
# statement, such as TestRoundMatchesTestVectors and TestNodeRoleGetsExactlyThePrivilegesItNeeds.

schema "public" {}

table "prices" {
  schema  = schema.public
  comment = "One row per pair and round: a price with its signatures, which anyone can verify offline"

  # 0x and 64 lowercase hex digits.
  column "id" {
    type    = text
    null    = false
    comment = "EIP-712 digest of the signed columns"
  }
  column "network" {
    type    = text
    null    = false
    comment = "Name of the network that signed the price"
  }
  column "pair" {
    type    = text
    null    = false
    comment = "Base and quote asset, such as ETH-USD"
  }
  # The type has no scale, so a price reads exactly as it was signed: 3192.43. A table with 18 fixed decimals
  # keeps numeric(38, 18) for price, lowest and highest until the owner runs `gossip-price migrate
  # --decimals signed`.
  column "price" {
    type    = numeric
    null    = false
    comment = "Median of the observed prices, in the quote asset"
  }
  # The address has an EIP-55 checksum.
  column "first_signer" {
    type    = text
    null    = false
    comment = "Address of the member who proposed the price"
  }
  # [{"signer": "0x..", "signature": "0x.."}, ..], sorted by signer.
  column "sign_data" {
    type    = jsonb
    null    = false
    comment = "Signers and their signatures of the Merkle root"
  }
  # ["0x..", ..].
  column "proof" {
    type    = jsonb
    null    = false
    comment = "Merkle proof from id to the signed root"
  }
  column "lowest" {
    type    = numeric
    null    = false
    comment = "Lowest observed price (not covered by the proof)"
  }
  column "highest" {
    type    = numeric
    null    = false
    comment = "Highest observed price (not covered by the proof)"
  }
  column "observers" {
    type    = integer
    null    = false
    comment = "Number of observations (not covered by the proof)"
  }
  column "round_time" {
    type    = timestamptz
    null    = false
    comment = "Start of the round"
  }
  column "observed_time" {
    type    = timestamptz(3)
    null    = false
    comment = "Median time of the observations"
  }
  column "lastsigned_time" {
    type    = timestamptz(3)
    null    = false
    comment = "Time of the last signature (not covered by the proof)"
  }
  column "created_time" {
    type    = timestamptz(3)
    null    = false
    default = sql("now()")
    comment = "Time when the row was inserted (not covered by the proof)"
  }

  primary_key {
    columns = [column.id]
  }
  # Finds the latest rounds, and the rows of a given round.
  index "prices_round_time" {
    columns = [column.round_time, column.network, column.pair]
  }
  # Finds the latest rounds of a pair, even if its last price is old.
  index "prices_pair" {
    columns = [column.network, column.pair, column.round_time]
  }
  # Serves candles without reading the table, where each price of a pair is on another page. It omits id and
  # created_time, which would double its size.
  index "prices_candles" {
    columns = [column.network, column.pair, column.round_time]
    include = [column.price, column.lowest, column.highest]
  }
  # Lets readers tail the table in insertion order, resuming from the last created_time and id.
  index "prices_created_time" {
    columns = [column.created_time, column.id]
  }
  # Postgres treats NaN as greater than any number.
  check "prices_price_positive" {
    expr = "price > 0 AND price <> 'NaN'"
  }
  # Enforces the range of numeric(38, 18): at most 20 integer digits and 18 decimals, and no infinity.
  check "prices_digits" {
    expr = <<-SQL
      price = price::numeric(38, 18) AND scale(price) <= 18
      AND lowest = lowest::numeric(38, 18) AND scale(lowest) <= 18
      AND highest = highest::numeric(38, 18) AND scale(highest) <= 18
    SQL
  }
  # Keeps a role with INSERT from exhausting readers' memory. A row with 31 signers and 1,500 pairs takes 8
  # KiB.
  check "prices_length" {
    expr = "octet_length(id || network || pair || first_signer || sign_data::text || proof::text) <= 16384"
  }
  check "prices_sign_data_array" {
    expr = "jsonb_typeof(sign_data) = 'array'"
  }
  check "prices_proof_array" {
    expr = "jsonb_typeof(proof) = 'array'"
  }
  # Without this, an invalid row dated far in the future would remain the latest row indefinitely.
  check "prices_round_begun" {
    expr = "round_time < created_time + interval '1 hour'"
  }
}

table "price_store" {
  schema  = schema.public
  comment = "A single row with a random ID, which nodes compare to detect that they share this database"

  column "single" {
    type    = boolean
    null    = false
    default = true
    comment = "Always true, which limits the table to one row"
  }
  column "id" {
    type    = text
    null    = false
    comment = "Random ID of this database"
  }

  primary_key {
    columns = [column.single]
  }
  check "price_store_one_row" {
    expr = "single"
  }
}

table "price_kinds" {
  schema  = schema.public
  comment = "Whether each network's prices are live or recorded"

  column "network" {
    type = text
  }
  column "kind" {
    type = text
  }

  primary_key {
    columns = [column.network]
  }
}
