package review

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"ariga.io/atlas/sql/postgres"
	"ariga.io/atlas/sql/schema"
	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/migrations/columns"
	"github.com/gossip-price/gossip-price/migrations/grants"
	"github.com/gossip-price/gossip-price/migrations/internal/schemafile"
)

// column is a column of the file's prices table.
type column struct {
	*schema.Column

	quoted, kind string // its name and type in SQL
	nodeType     string // the type in which nodes read it, if they do
	sampled      bool   // nodeRows has it
	written      bool   // nodes send its value
}

// table checks that everything that nodes use is in the file.
func (r *review) table() {
	prices := r.file.Prices
	for _, used := range columns.All().Columns {
		if _, found := prices.Column(used.Name); !found {
			r.harm(prices, "has no column %s, which nodes need; restore it, and create a view if you want other columns", used.Name)
			r.unknown = append(r.unknown, used.Name)
		}
	}
	if _, found := r.file.Schema.Table("price_store"); !found {
		r.harm(prices, "needs the table price_store beside it; restore that table")
	}
	if schemafile.Attribute[*postgres.Partition](prices.Attrs) != nil {
		r.caution(prices, "has a partition block, so nodes can't store a row until its partition exists; "+
			"create the partitions, or leave the block out and run migrate --partition")
	}
}

// columns checks each column, in the order in which an insert computes them, and records the steps of that insert.
func (r *review) columns(ctx context.Context) {
	all := r.describeColumns()
	var first []string
	for _, c := range all {
		first = append(first, r.initialValue(ctx, c)+" AS "+c.quoted)
	}
	r.steps = []step{{strings.Join(first, ", "), "prices"}}
	for _, c := range all {
		if !c.written && r.file.FillOf(c.Column) == nil && schemafile.Generated(c.Column) == nil {
			r.defaultValue(ctx, all, c)
		}
	}
	filled := slices.DeleteFunc(slices.Clone(all), func(c column) bool { return r.file.FillOf(c.Column) == nil })
	slices.SortFunc(filled, func(a, b column) int { return schemafile.FillOrder(a.Name, b.Name) })
	for _, c := range filled {
		r.compute(ctx, all, c, r.fill(c))
	}
	for _, c := range all {
		if generated := schemafile.Generated(c.Column); generated != nil && !c.written {
			r.compute(ctx, all, c, formula{"generation expression", generated.Expr, generated.Expr, "prices"})
		}
	}
	inputs := r.inputs(ctx, all)
	for _, c := range filled {
		r.fillOrder(ctx, inputs, c, r.fill(c))
	}
	r.createdTime(ctx)
}

func (r *review) describeColumns() (all []column) {
	nodeTypes := map[string]string{}
	for _, used := range columns.All().Columns {
		nodeTypes[used.Name] = used.Type
	}
	for _, c := range r.file.Prices.Columns {
		kind, err := postgres.FormatType(c.Type.Type)
		if err != nil {
			r.harm(c, "has an invalid type: %v", err)
		}
		all = append(all, column{
			Column: c, quoted: pgx.Identifier{c.Name}.Sanitize(), kind: kind, nodeType: nodeTypes[c.Name],
			sampled: slices.Contains(strings.Split(grants.Written+", created_time", ", "), c.Name),
			written: slices.Contains(strings.Split(columns.Written().String(), ", "), c.Name),
		})
	}
	return all
}

// initialValue checks a column's type, and returns SQL for its value before any default or trigger.
func (r *review) initialValue(ctx context.Context, c column) string {
	identity := schemafile.Attribute[*postgres.Identity](c.Attrs)
	if c.written && (schemafile.Generated(c.Column) != nil || identity != nil && identity.Generation != "BY DEFAULT") {
		r.harm(c.Column, "can't be generated, because nodes write it; add a column with another name instead")
	}
	if identity != nil && c.kind == "smallint" {
		r.caution(c.Column, "runs out of values after 32,767 inserts, and then no row can be stored; use type = bigint")
	}
	usable := r.usableType(ctx, c)
	switch {
	case c.written && c.sampled && usable:
		return c.quoted + "::" + c.kind
	case c.written && c.sampled:
		return c.quoted
	case c.written || !usable || identity != nil:
		r.unknown = append(r.unknown, c.Name)
		return "NULL"
	}
	return "NULL::" + c.kind
}

// usableType checks that a column's type exists, and that it keeps what nodes write.
func (r *review) usableType(ctx context.Context, c column) bool {
	const syntaxError = "42601"
	if c.kind == c.nodeType {
		return true
	}
	if _, is := c.Type.Type.(*postgres.SerialType); is {
		return false
	}
	category := func(kind string) string {
		return "(SELECT typcategory FROM pg_type WHERE oid = pg_typeof((SELECT NULL::" + kind + " WHERE false)))"
	}
	exists := r.ask(ctx, "SELECT "+category(c.kind)+" IS NOT NULL")
	if exists.mistake != nil && exists.mistake.Code != syntaxError { // sql("text COMPRESSION lz4") is valid only in a table
		r.harm(c.Column, "can't be created: %s; correct the type, or create it with SQL first", exists.mistake.Message)
	}
	if !exists.yes || !c.sampled {
		return exists.yes
	}
	// Unlike a cast to text, concat keeps the padding of char(n). A type that is merely too small for the
	// default network's name or for BTC is left to the test with the largest values.
	const query = "SELECT %s = %s AND bool_and(concat(%s::%s)::%s = %[3]s) FROM %[6]s prices WHERE network <> 'gossip-price'"
	keeps := func(samples string) answer {
		return r.ask(ctx, fmt.Sprintf(query,
			category(c.kind), category(c.nodeType), c.quoted, c.kind, c.nodeType, rows(samples)))
	}
	if a := keeps(ordinary); a.no || a.mistake != nil {
		r.harm(c.Column, "has the type %s, which alters or rejects what nodes write; use type = %s, "+
			"and convert the value in a view or in a column of your own", c.kind, c.nodeType)
		return false
	}
	if a := keeps(largest); a.no || a.mistake != nil {
		r.caution(c.Column, "has the type %s, which is too small for some values that nodes can write; "+
			"unless you are sure of your network's values, use type = %s", c.kind, c.nodeType)
	}
	return true
}

var (
	// relativeTime matches a constant that Postgres replaces with a time when it creates the column.
	relativeTime = regexp.MustCompile(`(?i)^'\s*(now|today|tomorrow|yesterday)\b[^']*'(::[\w ]*time[\w ]*|::date)?$`)
	quotedCall   = regexp.MustCompile(`^'\w+\(.*\)'$`)
)

func (r *review) defaultValue(ctx context.Context, all []column, c column) {
	value := schemafile.DefaultSQL(c.Column)
	if _, isTime := c.Type.Type.(*schema.TimeType); isTime && relativeTime.MatchString(value) {
		r.harm(c.Column, `would give every row the time of the migration; write default = sql("now()")`)
		r.unknown = append(r.unknown, c.Name)
		return
	}
	if quotedCall.MatchString(value) {
		r.caution(c.Column, `has the text %s as its default; to call the function, write default = sql("..")`, value)
	}
	r.compute(ctx, all, c, formula{"default", value, value, "prices"})
}

// formula gives a column its value.
type formula struct {
	what, fromFile string // its name for the user, and its SQL as written
	sql, alias     string // its SQL in an insert, and the name of the row there
}

// fill returns the formula of a column that has a fill.
func (r *review) fill(c column) formula {
	expression := r.file.FillOf(c.Column).Expression
	return formula{"fill", expression, "SELECT " + group(expression) + " FROM (SELECT new.*) new_row", "new"}
}

// compute checks a column's formula, and adds it to the steps.
func (r *review) compute(ctx context.Context, all []column, c column, f formula) {
	if !c.written && slices.Contains(r.unknown, c.Name) {
		return
	}
	value := group(f.sql) + "::" + c.kind
	forAll := func(condition string) answer {
		return r.ask(ctx, "SELECT bool_and("+condition+") FROM "+rows(ordinary, r.steps...)+" "+f.alias, f.fromFile)
	}
	assigned := value
	if f.what == "fill" { // where a cast would have to be explicit, the trigger converts the value through text
		assigned = fmt.Sprintf(`CASE WHEN EXISTS (SELECT FROM pg_cast WHERE castcontext = 'e' AND castsource = pg_typeof(%s)
			AND casttarget = pg_typeof(%s)) THEN concat(%[1]s)::%[3]s ELSE %[2]s END`, group(f.sql), value, c.kind)
	}
	a := forAll("num_nulls(" + assigned + ") = 0")
	text, isText := c.Type.Type.(*schema.StringType)
	part, isSpecific := "has a "+f.what+" that", r.isSpecific(f.fromFile)
	if isSpecific {
		r.specific = append(r.specific, c.Name)
	}
	if mentions([]string{f.fromFile}, "select", "nextval") {
		r.caution(c.Column, "%s runs with the nodes' privileges; if it uses a table or a sequence, grant their roles access", part)
	}
	certain := !isSpecific && !mentions([]string{f.fromFile}, "price")
	switch {
	case a.mistake != nil:
		r.fails(c.Column, a.certain, part, a.mistake.Message)
	case a.no && !c.Type.Null:
		r.fails(c.Column, certain, part, "its value is null without coalesce")
	case isText && text.Size > 0 && forAll(fmt.Sprintf("length(rtrim(%s::text)) <= %d", group(f.sql), text.Size)).no:
		r.fails(c.Column, certain, part, "its value is too long for "+c.kind) // the cast would cut it
	case c.written: // only older nodes need the formula
	case a.yes || a.no:
		list := make([]string, len(all))
		for i, other := range all {
			list[i] = other.quoted
			if other.Column == c.Column {
				list[i] = value + " AS " + c.quoted
			}
		}
		r.steps = append(r.steps, step{strings.Join(list, ", "), f.alias})
		return
	}
	if !c.written {
		r.unknown = append(r.unknown, c.Name)
	}
}

// createdTime checks the column by which readers follow the table.
func (r *review) createdTime(ctx context.Context) {
	const isNow = "(created_time BETWEEN now() - interval '1 minute' AND clock_timestamp() + interval '1 minute') IS TRUE"
	if r.ask(ctx, "SELECT bool_and("+isNow+") FROM "+r.stored(), "created_time").no {
		c, _ := r.file.Prices.Column("created_time")
		r.harm(c, `must be the time of the insert, because readers follow the table by it; write default = sql("now()")`)
	}
}
