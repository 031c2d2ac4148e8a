package rows

import "strings"

// tableSource gives an input.Table the lines of a lineReader from the current one on.
type tableSource struct {
	lines  *lineReader
	number int    // of the line that is being passed on
	rest   string // of that line
}

func (s *tableSource) Read(p []byte) (int, error) {
	if s.rest == "" {
		line, err := s.nextLine()
		if err != nil {
			return 0, err
		}
		s.rest = line + "\n"
	}
	n := copy(p, s.rest)
	s.rest = s.rest[n:]
	return n, nil
}

func (s *tableSource) nextLine() (string, error) {
	s.number++
	if s.number < s.lines.number {
		return "", nil // the Table must count the lines that were skipped at the top
	}
	if s.number > s.lines.number {
		if err := s.lines.next(); err != nil {
			return "", err
		}
	}
	if strings.HasPrefix(s.lines.text, "│") { // a box of sqlite3 or DuckDB
		return strings.ReplaceAll(s.lines.text, "│", "|"), nil
	}
	return s.lines.text, nil
}
