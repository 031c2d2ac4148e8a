package main

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
)

// maxLine bounds a line of JSON and a row of CSV, in bytes. A row has less than 8 KiB, an answer of the API
// some MiB.
const maxLine = 64 << 20

var errLine = errors.New("a line of more than 64 MiB: write a row a line")

// rowHandler gets the JSON of a row, or the reason why a line has none. Its error ends the reading.
type rowHandler func(line int, row []byte, fault error) error

// readRows reads what 'prices', the API and psql print: JSON in lines, or CSV.
func readRows(in io.Reader, handle rowHandler) error {
	input, err := global.Text(in)
	if err != nil {
		return fmt.Errorf("read input: %w", err)
	}
	first, _ := input.Peek(1)
	if len(first) > 0 && !bytes.ContainsAny(first, "{[ \t\r\n") {
		return readCSV(input, handle)
	}
	return readJSONLines(input, handle)
}

func readJSONLines(in io.Reader, handle rowHandler) error {
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, maxLine)
	begun := false
	for number := 1; lines.Scan(); number++ {
		line := bytes.TrimSpace(lines.Bytes())
		if !json.Valid(line) { // json_agg of Postgres writes one list, with a row a line
			line = bytes.TrimRight(bytes.TrimPrefix(line, []byte{'['}), ",]")
		}
		if len(line) == 0 {
			continue
		}
		if !begun && !json.Valid(line) {
			return fmt.Errorf("line %d is no whole JSON text: write a row a line, as jq -c does", number)
		}
		begun = true
		if err := readJSONLine(number, line, handle); err != nil {
			return err
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return errLine
	}
	return lines.Err()
}

func readJSONLine(number int, line []byte, handle rowHandler) error {
	rows, fault := rowsIn(line)
	if fault != nil {
		return handle(number, nil, fault)
	}
	for _, row := range rows {
		if err := handle(number, row, nil); err != nil {
			return err
		}
	}
	return nil
}

// rowsIn returns the rows of a JSON text: a row, a list of rows, or an answer of the API. The fields beside
// an answer's proof must agree with the proof.
func rowsIn(text json.RawMessage) (rows []json.RawMessage, err error) {
	type price struct {
		Pair, Price any
		RoundTime   any `json:"round_time"`
	}
	var answer struct {
		price
		Prices []json.RawMessage
		Proof  json.RawMessage
	}
	if text[0] == '[' {
		err = json.Unmarshal(text, &answer.Prices)
	} else {
		err = json.Unmarshal(text, &answer)
	}
	if err != nil {
		return nil, err
	}
	rows = answer.Prices
	var proven price
	if bytes.HasPrefix(answer.Proof, []byte{'{'}) { // the proof of a row is a list
		rows = append(rows, answer.Proof)
		err = json.Unmarshal(answer.Proof, &proven)
	}
	if rows == nil {
		return []json.RawMessage{text}, nil
	}
	if !reflect.DeepEqual(proven, answer.price) {
		err = errors.New("pair, price or round_time are not those of the proof")
	}
	return rows, errors.Join(err, consensus.CheckJSON(text))
}

// readCSV reads a table with the names of the columns in its first line.
func readCSV(in io.Reader, handle rowHandler) error {
	table := newCSVReader(in)
	columns, err := table.readRecord()
	if err != nil || !slices.Contains(columns, "sign_data") {
		const fault = "the first line is neither JSON nor the names of the columns, with sign_data"
		return errors.Join(errors.New(fault), err)
	}
	for {
		record, err := table.readRecord()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err // it names the line
		}
		line, _ := table.records.FieldPos(0)
		row, fault := table.encodeRow(columns, record)
		if err := handle(line, row, fault); err != nil {
			return err
		}
	}
}

// csvReader reads records of at most maxLine bytes. A csv.Reader has no bound of its own.
type csvReader struct {
	bounded   *io.LimitedReader
	records   *csv.Reader
	shortZone *regexp.Regexp // the end of a time whose offset has no minutes
}

func newCSVReader(in io.Reader) *csvReader {
	bounded := &io.LimitedReader{R: in}
	return &csvReader{
		bounded:   bounded,
		records:   csv.NewReader(bounded),
		shortZone: regexp.MustCompile(`:\d\d(\.\d+)?[+-]\d\d$`),
	}
}

func (r *csvReader) readRecord() ([]string, error) {
	r.bounded.N = maxLine
	record, err := r.records.Read()
	if r.bounded.N == 0 {
		return nil, errLine
	}
	return record, err
}

// encodeRow returns a record as the JSON of a row.
func (r *csvReader) encodeRow(columns, record []string) ([]byte, error) {
	row := map[string]any{}
	for i, name := range columns {
		switch {
		case record[i] == "":
			row[name] = nil
		case name == "sign_data", name == "proof", name == "observers":
			row[name] = json.RawMessage(record[i])
		case strings.HasSuffix(name, "_time"): // Postgres writes 2026-11-27 18:34:00+00
			row[name] = r.shortZone.ReplaceAllString(strings.Replace(record[i], " ", "T", 1), "$0:00")
		default:
			row[name] = record[i]
		}
	}
	if len(row) < len(columns) {
		return nil, errors.New("a column is there twice")
	}
	return json.Marshal(row)
}
