package rows

import "strings"

// tableSource gives an input.Table one line at a time, so it knows the text of the row that was read last.
type tableSource struct {
	lines  *lineReader
	number int    // of the line that is being passed on
	rest   string // of that line
	text   []byte // passed on since cutText; the Table bounds it
}

func (s *tableSource) Read(p []byte) (int, error) {
	if s.rest == "" {
		line, err := s.nextLine()
		if err != nil {
			return 0, err
		}
		s.rest = line + "\n"
		s.text = append(s.text, s.rest...)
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

// cutText returns the text that was passed on since the last call.
func (s *tableSource) cutText() string {
	text := string(s.text)
	s.text = s.text[:0]
	return text
}
