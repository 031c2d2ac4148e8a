# The one source of the Postgres schema. `gossip-price migrate` applies it: additive only. Checks are compared
# by name, so a check with another meaning needs another name.
#
# A new column of prices must not stop older nodes, which insert rows without it. So it has one of these:
#
#   null    = true                       rows may lack a value
#   default = 0                          one value for all rows
#   fill    = sql("highest - lowest")    a value from the other columns of the row, never null
#
# With fill, `migrate` adds the column and fills the rows that are there. A trigger fills the rows that older
# nodes insert. It is compared by name: a changed fill does not reach a database that has the column.
#
# A new column is three edits:
#
#   this file                       the column
#   consensus/row.go                the field of Row, with the column's name in JSON; Certificate.Row sets it
#   migrations/columns/columns.go   a line of the table; it ends in .orNull() if the column has null = true
#
# Statements follow from that line, and so do the rights that `migrate` gives to the roles of all nodes.
# SQLite files need a step in consensus/store/internal/file/prices, and its number as `needs`: see versions.go
# beside that folder. SQLite has no fill, so write an UPDATE and a trigger. docs/consuming.md describes the
# columns. This command names what is missing in the code:
#
#   go test -run TestTableMatches ./migrations/columns ./consensus/store
#
# The API and `prices --json` show the new field. The columns of CSV are chosen in
# consensus/store/csv.go; a new one goes last. Tests that spell out a whole row or GRANT, such as
# TestVectors and TestRole, have to learn the column too.

schema "public" {}

# One row for each pair and round: a price with its proof and signatures. Anyone can check them offline.
table "prices" {
  schema = schema.public

  # The EIP-712 digest of the price, 0x and 64 lower-case hex digits.
  column "id" {
    type = text
    null = false
  }
  column "network" {
    type = text
    null = false
  }
  column "pair" {
    type = text
    null = false
  }
  # Without a scale, a price is shown as it was signed: 3192.43. In tables of the first release price, lowest
  # and highest have numeric(38, 18), until the owner runs `gossip-price migrate --decimals signed`.
  column "price" {
    type = numeric
    null = false
  }
  # The address of the member who proposed the price, EIP-55.
  column "first_signer" {
    type = text
    null = false
  }
  # [{"signer": "0x..", "signature": "0x.."}, ..], ascending by signer.
  column "sign_data" {
    type = jsonb
    null = false
  }
  # The hashes that lead from the id to the root that was signed: ["0x..", ..].
  column "proof" {
    type = jsonb
    null = false
  }
  # Of the prices that were observed: the lowest, the highest, and how many. For people: no signature covers
  # them.
  column "lowest" {
    type = numeric
    null = false
  }
  column "highest" {
    type = numeric
    null = false
  }
  column "observers" {
    type = integer
    null = false
  }
  column "round_time" {
    type = timestamptz
    null = false
  }
  column "observed_time" {
    type = timestamptz(3)
    null = false
  }
  column "lastsigned_time" {
    type = timestamptz(3)
    null = false
  }
  column "created_time" {
    type    = timestamptz(3)
    null    = false
    default = sql("now()")
  }

  primary_key {
    columns = [column.id]
  }
  # The newest rounds, and what is stored of a round.
  index "prices_round_time" {
    columns = [column.round_time, column.network, column.pair]
  }
  # The newest rounds of a pair, also of one that has had none for long.
  index "prices_pair" {
    columns = [column.network, column.pair, column.round_time]
  }
  # The rows as they land: who follows the table reads on from the last created_time and id.
  index "prices_created_time" {
    columns = [column.created_time, column.id]
  }
  # NaN is above all numbers to Postgres.
  check "prices_price_positive" {
    expr = "price > 0 AND price <> 'NaN'"
  }
  # What numeric(38, 18) takes: up to 20 digits before the point and 18 behind it, and no infinity.
  check "prices_digits" {
    expr = <<-SQL
      price = price::numeric(38, 18) AND scale(price) <= 18
      AND lowest = lowest::numeric(38, 18) AND scale(lowest) <= 18
      AND highest = highest::numeric(38, 18) AND scale(highest) <= 18
    SQL
  }
  # Whoever may insert could otherwise make readers run out of memory. 31 signers and 1,500 pairs take 8 KiB.
  check "prices_length" {
    expr = "octet_length(id || network || pair || first_signer || sign_data::text || proof::text) <= 16384"
  }
  check "prices_sign_data_array" {
    expr = "jsonb_typeof(sign_data) = 'array'"
  }
  check "prices_proof_array" {
    expr = "jsonb_typeof(proof) = 'array'"
  }
  # Otherwise false rows of the far future would be the newest ones for ever.
  check "prices_round_begun" {
    expr = "round_time < created_time + interval '1 hour'"
  }
}

# One row: the random id by which nodes know that they share this store.
table "price_store" {
  schema = schema.public

  column "single" {
    type    = boolean
    null    = false
    default = true
  }
  column "id" {
    type = text
    null = false
  }

  primary_key {
    columns = [column.single]
  }
  check "price_store_one_row" {
    expr = "single"
  }
}
