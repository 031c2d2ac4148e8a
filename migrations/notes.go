package migrations

import (
	"fmt"
	"strings"
)

// noteDumps reports that the migration partitions the table, or enables row-level security on a partition.
func (m *migration) noteDumps() {
	m.note("check your backups. On a partitioned table, pg_dump -t prices dumps no rows. Dump the whole " +
		"database, as the owner or as a member of pg_read_all_data. With row-level security, that member needs " +
		"BYPASSRLS, or a policy and --enable-row-security.")
}

// noteNewRole reports a new role whose name may be a connection pooler's ROLE.PROJECT login. If the owner connects
// directly, migrate can't tell the suffix from the role name.
func (m *migration) noteNewRole(name string) {
	if strings.Contains(name, ".") {
		m.note("the new role name contains a dot; if your pooler uses ROLE.PROJECT logins, " +
			"run migrate with only ROLE in GP_NODEDATABASEURL, or with both URLs pointing at the pooler")
	}
}

func (m *migration) note(text string) {
	if m.onNote != nil && m.err == nil {
		m.onNote(text)
	}
}

// warnIgnored reports an object that differs from schema.hcl, and the statements that resolve that.
func (m *migration) warnIgnored(object string, fix ...string) {
	m.warn("%s differs from schema.hcl, and migrate left it alone; if this SQL is safe for your data, "+
		"run it and then migrate again:\n%s;", object, strings.Join(fix, ";\n"))
}

func (m *migration) warn(format string, arguments ...any) {
	m.note(fmt.Sprintf(format, arguments...))
}
