package global

import (
	"bytes"
	"fmt"
	"slices"
)

// utf32Mark begins like the byte order mark of UTF-16.
const utf32Mark = "\xff\xfe\x00\x00"

// binaryFormat is a kind of file that people may pass in place of a text.
type binaryFormat struct {
	offset int
	magic  string
	advice string // follows "it is"
}

func binaryFormats() []binaryFormat {
	return []binaryFormat{
		{0, "PK\x03\x04", "a zip archive or a spreadsheet (xlsx, ods): unzip it, or save the sheet as CSV"},
		{0, "\xd0\xcf\x11\xe0", "an Excel file (xls): save the sheet as CSV"},
		{0, "PAR1\x15", "a Parquet file: export it as CSV"},
		{0, "ARROW1\x00", "an Arrow file: export it as CSV"},
		{0, "SQLite format 3\x00", "an SQLite database: export its rows with sqlite3 -csv -header"},
		{8, "DUCK@\x00", "a DuckDB database: export its rows with duckdb -csv"},
		{0, "PGDMP\x01", "a dump of Postgres: restore it, and export its rows with psql --csv"},
		{0, "\x28\xb5\x2f\xfd", "packed with zstd: unpack it with zstd -d"},
		{0, "\xfd7zXZ\x00", "packed with xz: unpack it with xz -d"},
		{4, "1AY&SY", "packed with bzip2: unpack it with bzip2 -d"},
		{0, gzipMagic, "packed with gzip twice: unpack it with gzip -d"},
		{0, "7z\xbc\xaf", "a 7z archive: unpack it with 7z x"},
		{256, "\x00ustar", "a tar archive: unpack it with tar -xf"},
		{0, "%PDF-", "a PDF document: want plain text"},
		{0, `{\rtf`, "an RTF document: save it as plain text"},
		{0, "\x89PNG", "a PNG image: want plain text"},
		{0, utf32Mark, "UTF-32: save it as UTF-8"},
		{0, "\x00\x00\xfe\xff", "UTF-32: save it as UTF-8"},
	}
}

// refuseBinary returns an error unless a file begins like a text.
func refuseBinary(head []byte) error {
	for _, format := range binaryFormats() {
		if len(head) > format.offset && bytes.HasPrefix(head[format.offset:], []byte(format.magic)) {
			return fmt.Errorf("%w: it is %s", ErrMalformed, format.advice)
		}
	}
	if slices.ContainsFunc(head, func(c byte) bool { return c < '\a' }) {
		return fmt.Errorf("%w: it is a binary file: want plain text in UTF-8 or UTF-16", ErrMalformed)
	}
	return nil
}
