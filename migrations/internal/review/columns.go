package review

// This file checks the columns by simulating the insert of the samples. Like Postgres, it starts with the values that a
// node sends, and then evaluates each column's formula: first the defaults, then the fills in the order of their columns'
// names, and last the generation expressions. For example, the owner adds three columns with these fills:
//
//	base    split_part(pair, '-', 1)
//	rank    CASE base WHEN 'ETH' THEN 1 END
//	score   rank * 2
//
//   - base works, so the samples get its values for later formulas to use.
//   - rank is null for BTC-USD, which would fail the insert, so it is harmful. The samples get no value for it, so it is
//     marked as unsampled.
//   - score uses an unsampled column, so it can't be tested, and gets no problem of its own. It is unsampled in turn.
//
// A column is also unsampled if the file doesn't have it, if only newer nodes send it, if it is an identity column, or if
// nodes don't write it and its type isn't usable.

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

	sqlName  string // its quoted name
	sqlType  string // its type in the file
	nodeType string // the type that nodes expect, or "" for a column of the owner's own

	writtenByNodes bool // nodes of this version send its value
	inNodeRows     bool // the samples start with a value for it: it is created_time, or nodes of every version send it
}

// checkColumns checks each column in the order in which an insert computes them, and records the insert in r.steps.
func (r *review) checkColumns(ctx context.Context) {
	all := r.describeColumns()
	r.startInsert(ctx, all)
	for _, c := range all {
		if !c.writtenByNodes && r.file.FillOf(c.Column) == nil && schemafile.Generated(c.Column) == nil {
			r.applyDefault(ctx, all, c)
		}
	}
	filled := r.filledInOrder(all)
	for _, c := range filled {
		r.applyFormula(ctx, all, c, r.fillFormula(c))
	}
	for _, c := range all {
		if generated := schemafile.Generated(c.Column); generated != nil && !c.writtenByNodes {
			r.applyFormula(ctx, all, c, formula{generationKind, generated.Expr})
		}
	}
	r.checkFillOrder(ctx, all, filled)
	r.checkCreatedTime(ctx)
}

// describeColumns returns the columns of the file's prices table.
func (r *review) describeColumns() (all []column) {
	nodeTypes := map[string]string{}
	for _, used := range columns.All().Columns {
		nodeTypes[used.Name] = used.Type
	}
	writtenByThisVersion := strings.Split(columns.Written().String(), ", ")
	writtenByEveryVersion := strings.Split(grants.Written, ", ")
	for _, c := range r.file.Prices.Columns {
		sqlType, err := postgres.FormatType(c.Type.Type)
		if err != nil {
			r.report(Harmful, c, "has an invalid type: %v", err)
		}
		all = append(all, column{
			Column:         c,
			sqlName:        pgx.Identifier{c.Name}.Sanitize(),
			sqlType:        sqlType,
			nodeType:       nodeTypes[c.Name],
			writtenByNodes: slices.Contains(writtenByThisVersion, c.Name),
			inNodeRows:     slices.Contains(writtenByEveryVersion, c.Name) || c.Name == "created_time",
		})
	}
	return all
}

// filledInOrder returns the columns that have a fill, in the order in which their triggers run.
func (r *review) filledInOrder(all []column) []column {
	filled := slices.DeleteFunc(slices.Clone(all), func(c column) bool { return r.file.FillOf(c.Column) == nil })
	slices.SortFunc(filled, func(a, b column) int { return schemafile.FillOrder(a.Name, b.Name) })
	return filled
}

// startInsert checks each column's definition, and records the first step of the insert: the row before any formula.
func (r *review) startInsert(ctx context.Context, all []column) {
	var values []string
	for _, c := range all {
		r.checkGenerated(c)
		typeIsUsable := r.checkType(ctx, c)
		value, isSampled := initialValue(c, typeIsUsable)
		if !isSampled {
			r.unsampled = append(r.unsampled, c.Name)
		}
		values = append(values, value+" AS "+c.sqlName)
	}
	r.steps = []step{{selectList: strings.Join(values, ", "), rowName: "prices"}}
}

// initialValue returns SQL for a column's value before any formula, and whether the samples can simulate the column.
func initialValue(c column, typeIsUsable bool) (value string, isSampled bool) {
	switch {
	case c.writtenByNodes && !c.inNodeRows: // only newer nodes send it
		return "NULL", false
	case c.writtenByNodes && typeIsUsable:
		return c.sqlName + "::" + c.sqlType, true
	case c.writtenByNodes: // keep the nodes' type, so that the formulas that use the column can still be tested
		return c.sqlName, true
	case !typeIsUsable, schemafile.Attribute[*postgres.Identity](c.Attrs) != nil:
		return "NULL", false
	default: // a formula may replace the null
		return "NULL::" + c.sqlType, true
	}
}

// checkGenerated checks a column whose values Postgres generates, from an expression or as an identity.
func (r *review) checkGenerated(c column) {
	identity := schemafile.Attribute[*postgres.Identity](c.Attrs)
	rejectsValues := schemafile.Generated(c.Column) != nil || identity != nil && identity.Generation != "BY DEFAULT"
	if c.writtenByNodes && rejectsValues {
		r.report(Harmful, c.Column, "can't be generated, because nodes write it; add a column with another name instead")
	}
	if identity != nil && c.sqlType != "bigint" { // every node's attempt to insert a price uses up a value
		r.report(Harmful, c.Column, "would run out of values, and then no row could be stored; use type = bigint")
	}
}

// checkType checks that a column's type exists, and that it preserves what nodes write. For example, numeric(20, 2)
// would round prices, and varchar(10) can't hold every pair. It returns whether the simulation can cast values to the type.
func (r *review) checkType(ctx context.Context, c column) (usable bool) {
	if c.sqlType == c.nodeType {
		return true
	}
	if _, isSerial := c.Type.Type.(*postgres.SerialType); isSerial { // serial is valid only in a table
		return false
	}
	exists := r.query(ctx, "SELECT "+typeCategory(c.sqlType)+" IS NOT NULL")
	// A syntax error proves nothing, because sql("text COMPRESSION lz4") is valid in a table but not in a cast.
	if exists.outcome == failed && exists.err.Code != syntaxError {
		r.report(Harmful, c.Column, "can't be created: %s; correct the type, or create it with SQL first", exists.err.Message)
	}
	if exists.outcome != isTrue {
		return false
	}
	if !c.inNodeRows { // there are no values to preserve
		return true
	}
	if r.typeAlters(ctx, c) {
		r.report(Harmful, c.Column, "has the type %s, which alters or rejects what nodes write; use type = %s, "+
			"and convert the value in a view or in a column of your own", c.sqlType, c.nodeType)
		return false
	}
	return true
}

// typeAlters reports whether a column's type is of another category than nodes expect, or changes or rejects the value
// of a sample on its way into the column and back.
func (r *review) typeAlters(ctx context.Context, c column) bool {
	sameCategory := typeCategory(c.sqlType) + " = " + typeCategory(c.nodeType)
	// Unlike a cast to text, concat keeps the padding of char(n).
	sameValue := fmt.Sprintf("concat(%s::%s)::%s = %[1]s", c.sqlName, c.sqlType, c.nodeType)
	from := sampleRows(r.validSamples()+" UNION ALL "+highestSample) + " prices"
	preserved := r.query(ctx, "SELECT "+sameCategory+" AND bool_and("+sameValue+") FROM "+from)
	return preserved.outcome == isFalse || preserved.outcome == failed
}

// typeCategory returns SQL for the category of a type, such as number, string or time.
func typeCategory(sqlType string) string {
	return "(SELECT typcategory FROM pg_type WHERE oid = pg_typeof((SELECT NULL::" + sqlType + " WHERE false)))"
}

// formula is the SQL that gives a column its value.
type formula struct {
	kind    formulaKind
	fileSQL string // as the file has it
}

// formulaKind is what messages call a formula.
type formulaKind string

const (
	defaultKind    formulaKind = "a default"
	fillKind       formulaKind = "a fill"
	generationKind formulaKind = "a generation expression"
)

// fillFormula returns the formula of a column that has a fill.
func (r *review) fillFormula(c column) formula {
	return formula{fillKind, r.file.FillOf(c.Column).Expression}
}

// expression returns the formula as an insert evaluates it. For a fill, that is the SELECT in its trigger.
func (f formula) expression() string {
	if f.kind == fillKind {
		return parenthesize("SELECT " + parenthesize(f.fileSQL) + " FROM (SELECT new.*) new_row")
	}
	return parenthesize(f.fileSQL)
}

// rowName returns the name by which the expression can refer to the inserted row.
func (f formula) rowName() string {
	if f.kind == fillKind {
		return "new"
	}
	return "prices"
}

// cast returns the expression, cast to a column's type.
func (f formula) cast(c column) string { return f.expression() + "::" + c.sqlType }

// assigned is like cast, but fails wherever the insert would. If two types have only an explicit cast, a trigger
// converts through text instead. So a fill can't put a boolean into an integer column, although true::int is valid.
func (f formula) assigned(c column) string {
	if f.kind != fillKind {
		return f.cast(c)
	}
	return fmt.Sprintf(`CASE WHEN EXISTS (SELECT FROM pg_cast WHERE castcontext = 'e' AND castsource = pg_typeof(%s)
			AND casttarget = pg_typeof(%s)) THEN concat(%[1]s)::%[3]s ELSE %[2]s END`, f.expression(), f.cast(c), c.sqlType)
}

var (
	// relativeTime matches a constant such as 'now', which Postgres replaces with a fixed time when it creates the column.
	relativeTime = regexp.MustCompile(`(?i)^'\s*(now|today|tomorrow|yesterday)\b[^']*'(::[\w ]*time[\w ]*|::date)?$`)
	// quotedCall matches a string that looks like a function call, such as 'gen_random_uuid()'.
	quotedCall = regexp.MustCompile(`^'\w+\(.*\)'$`)
)

// applyDefault is applyFormula for a column's default, which is NULL if it has none. It first looks for a missing
// sql(".."), which turns a function call into a constant.
func (r *review) applyDefault(ctx context.Context, all []column, c column) {
	value := schemafile.DefaultSQL(c.Column)
	if _, isTime := c.Type.Type.(*schema.TimeType); isTime && relativeTime.MatchString(value) {
		r.report(Harmful, c.Column, `would give every row the time of the migration; write default = sql("now()")`)
		r.unsampled = append(r.unsampled, c.Name)
		return
	}
	if quotedCall.MatchString(value) {
		r.report(Risky, c.Column, `has the text %s as its default; to call the function, write default = sql("..")`, value)
	}
	r.applyFormula(ctx, all, c, formula{defaultKind, value})
}

// applyFormula checks a column's formula. If it works, the samples get its values. Otherwise the column is unsampled.
func (r *review) applyFormula(ctx context.Context, all []column, c column, f formula) {
	if !c.writtenByNodes && slices.Contains(r.unsampled, c.Name) { // it is an identity, or its type isn't usable
		return
	}
	if mentions(f.fileSQL, "select", "nextval") {
		r.report(Risky, c.Column, "has %s that runs with the nodes' privileges; "+
			"if it uses a table or a sequence, grant their roles access", f.kind)
	}
	works := r.checkFormula(ctx, c, f)
	switch {
	case c.writtenByNodes: // the fill runs only for older nodes, which don't send the column
	case works:
		r.addStep(all, c, f)
	default:
		r.unsampled = append(r.unsampled, c.Name)
	}
}

// checkFormula evaluates a formula on the samples, and returns whether it is known to work for all of them. It can
// fail an insert in three ways:
//
//   - It raises an error.
//   - Its value is null, in a column that doesn't allow that. A column with a fill never allows null.
//   - Its value is too long for the column.
func (r *review) checkFormula(ctx context.Context, c column, f formula) (works bool) {
	notNull := r.holdsForSamples(ctx, f, "num_nulls("+f.assigned(c)+") = 0")
	culprit := string(f.kind)
	switch {
	case notNull.outcome == failed:
		r.reportFailedInsert(c.Column, culprit, notNull.err.Message)
	case notNull.outcome == isFalse && !c.Type.Null:
		r.reportFailedInsert(c.Column, culprit, "its value is null without coalesce")
	case r.isTooLong(ctx, c, f):
		r.reportFailedInsert(c.Column, culprit, "its value is too long for "+c.sqlType)
	default:
		return notNull.outcome != inconclusive
	}
	return false
}

// isTooLong reports whether a formula's value exceeds the length of a column such as varchar(3). That needs a query of
// its own, because a cast silently cuts the value that an insert would reject.
func (r *review) isTooLong(ctx context.Context, c column, f formula) bool {
	text, isText := c.Type.Type.(*schema.StringType)
	if !isText || text.Size <= 0 {
		return false
	}
	fits := fmt.Sprintf("length(rtrim(%s::text)) <= %d", f.expression(), text.Size)
	return r.holdsForSamples(ctx, f, fits).outcome == isFalse
}

// holdsForSamples tests a condition about a formula on every sample, after the steps so far. The result is
// inconclusive if the formula uses an unsampled column.
func (r *review) holdsForSamples(ctx context.Context, f formula, condition string) result {
	return r.query(ctx, "SELECT bool_and("+condition+") FROM "+r.rowsSoFar(r.validSamples(), f.rowName()), f.fileSQL)
}

// addStep records the step of the insert that sets one column from its formula, and keeps the other columns.
func (r *review) addStep(all []column, c column, f formula) {
	values := make([]string, len(all))
	for i, other := range all {
		values[i] = other.sqlName
		if other.Column == c.Column {
			values[i] = f.cast(c) + " AS " + c.sqlName
		}
	}
	r.steps = append(r.steps, step{selectList: strings.Join(values, ", "), rowName: f.rowName()})
}

// checkCreatedTime checks that created_time is the time of the insert, because readers find new rows by it.
func (r *review) checkCreatedTime(ctx context.Context) {
	const isNow = "(created_time BETWEEN now() - interval '1 minute' AND clock_timestamp() + interval '1 minute') IS TRUE"
	if r.query(ctx, "SELECT bool_and("+isNow+") FROM "+r.storedRows(), "created_time").outcome == isFalse {
		c, _ := r.file.Prices.Column("created_time")
		r.report(Harmful, c, `must be the time of the insert, because readers follow the table by it; write default = sql("now()")`)
	}
}
