package docs_test

import (
	"regexp"
	"strings"
	"testing"
)

// withoutComments returns a YAML file without its comments.
func withoutComments(t *testing.T, file string) string {
	t.Helper()
	return regexp.MustCompile(`(?m)(?:^| +)#.*`).ReplaceAllString(read(t, file), "")
}

func wantLines(t *testing.T, text string, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if !regexp.MustCompile(`(?m)^ +` + pattern + `$`).MatchString(text) {
			t.Errorf("want a line that matches %s in:\n%s", pattern, text)
		}
	}
}

// Every service, including the database, must have a memory limit and no capabilities.
func TestComposeServicesAreHardened(t *testing.T) {
	t.Parallel()
	hardened := []string{
		`mem_limit: \$\{\w+_MEMORY:-\d+[mg]\}`,
		`cap_drop: \[ALL\]`,
		`security_opt: \["no-new-privileges:true"\]`,
	}
	for _, file := range []string{"docker-compose.yaml", "node/org/template/docker-compose.yaml"} {
		text := withoutComments(t, file)
		wantLines(t, regexp.MustCompile(`x-app: &app\n(?: .*\n)+`).FindString(text), hardened...)
		for _, anchor := range regexp.MustCompile(`x-node: &\w+\n(?: .*\n)+`).FindAllString(text, -1) {
			wantLines(t, anchor, `<<: \*app`)
		}
		database := regexp.MustCompile(`\n  db:\n(?:    .*\n)+`).FindString(text)
		wantLines(t, database, "user: postgres", "read_only: true")
		_, services, _ := strings.Cut(text, "\nservices:\n")
		for _, service := range regexp.MustCompile(`(?m)^  \S+:\n(?:    .*\n)+`).FindAllString(services, -1) {
			if !regexp.MustCompile(`<<: \*(app|node)\n`).MatchString(service) {
				wantLines(t, service, hardened...)
			}
		}
	}
}

// psql prints an error on exit if it can't save its history, and the database container's root is read-only.
func TestComposePsqlCanSaveItsHistory(t *testing.T) {
	t.Parallel()
	for _, file := range []string{
		"docker-compose.yaml",
		"node/org/template/docker-compose.yaml",
		"node/org/consortium/template/docker-compose.yaml",
	} {
		database := regexp.MustCompile(`\n  db:\n(?:    .*\n)+`).FindString(withoutComments(t, file))
		wantLines(t, database, `PSQL_HISTORY: /tmp/\w+`, `tmpfs: \[.*, /tmp\]`)
	}
}

// Directories from 6837c82 and earlier don't set PGDATABASE, so a client there opens the empty database postgres.
func TestComposeGuideNamesTheDatabase(t *testing.T) {
	t.Parallel()
	client := regexp.MustCompile(`db (?:psql|pg_dump|pg_restore) -U postgres.*`)
	for _, command := range client.FindAllString(read(t, "docs/guides/compose.md"), -1) {
		if !strings.Contains(command, " -d ") && !strings.Contains(command, "ALTER ROLE") {
			t.Errorf("%s: want it to name a database with -d", command)
		}
	}
}

// On a new volume, migrate fails if schema.hcl uses a type or a function that only the backup has.
func TestComposeRestoreLoadsTheBackupBeforeMigrating(t *testing.T) {
	t.Parallel()
	_, section, _ := strings.Cut(read(t, "docs/guides/compose.md"), "### Restore a backup")
	before, _, found := strings.Cut(strings.Join(blocks(section), ""), "pg_restore -U")
	if migrates := regexp.MustCompile(`\bmigrate *(&&|\n)|up -d *(&&|\n)`); !found || migrates.MatchString(before) {
		t.Errorf("want pg_restore to come before any migration, got:\n%s", before)
	}
}
