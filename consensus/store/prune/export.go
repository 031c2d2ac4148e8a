package prune

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// Export is a CSV file with all columns of the deleted rows.
type Export struct {
	file      *os.File
	csv       *csv.Writer
	hasHeader bool
}

// CreateExport never overwrites a file, which may be the only copy of the rows that an earlier run deleted.
func CreateExport(path string) (*Export, error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("create export: %w; pass a new file to --export", err)
	}
	if dir, err := os.Open(filepath.Dir(path)); err == nil { // not every system can sync a directory
		_, _ = dir.Sync(), dir.Close()
	}
	return &Export{file: file, csv: csv.NewWriter(file)}, nil
}

// Close removes an empty export, so that the same command can be repeated.
func (e *Export) Close() error {
	err := e.file.Close()
	if !e.hasHeader {
		err = errors.Join(err, os.Remove(e.file.Name()))
	}
	return err
}

// write adds a row. Errors are left for sync to report.
func (e *Export) write(names []string, values []textValue) {
	if !e.hasHeader {
		e.hasHeader = true
		_ = e.csv.Write(names)
	}
	record := make([]string, len(values))
	for i, value := range values {
		record[i] = string(value)
	}
	_ = e.csv.Write(record)
}

func (e *Export) sync() (size int64, err error) {
	e.csv.Flush()
	size, err = e.file.Seek(0, io.SeekCurrent)
	if err := errors.Join(err, e.csv.Error(), e.file.Sync()); err != nil {
		return 0, fmt.Errorf("write export: %w", err)
	}
	return size, nil
}

// truncate removes the rows of a transaction that was rolled back, because the batches will export them again.
func (e *Export) truncate(size int64) error {
	if e == nil {
		return nil
	}
	e.csv, e.hasHeader = csv.NewWriter(e.file), size > 0
	_, err := e.file.Seek(size, io.SeekStart)
	return errors.Join(err, e.file.Truncate(size))
}
