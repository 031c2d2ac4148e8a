//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// eachThread calls do for every thread of the given processes.
func eachThread(pids []int, do func(pid, thread int) error) error {
	for _, pid := range pids {
		entries, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
		if err != nil {
			return fmt.Errorf("list threads: %w", err)
		}
		for _, entry := range entries {
			thread, _ := strconv.Atoi(entry.Name()) // every entry is a thread ID
			if err := do(pid, thread); err != nil {
				return fmt.Errorf("thread %d: %w", thread, err)
			}
		}
	}
	return nil
}

// cpuTime returns the total CPU time of the processes, from the scheduler's per-thread statistics. The Go
// runtime keeps its threads alive, so none are missed.
func cpuTime(pids []int) (sum time.Duration, err error) {
	err = eachThread(pids, func(pid, thread int) error {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/schedstat", pid, thread))
		if err != nil {
			return err
		}
		var ran time.Duration
		_, err = fmt.Sscan(string(text), &ran)
		sum += ran
		return err
	})
	return sum, err
}

// changeThreads calls change twice for every thread, because a thread that starts during the first pass may
// inherit the old setting.
func changeThreads(pids []int, change func(thread int) error) error {
	return eachThread(slices.Concat(pids, pids), func(_, thread int) error { return change(thread) })
}

// pin moves processes to the last core that this process may use.
func pin(pids []int) error {
	var cores unix.CPUSet
	if err := unix.SchedGetaffinity(0, &cores); err != nil {
		return fmt.Errorf("list the cores: %w", err)
	}
	for core := 0; cores.Count() > 1; core++ {
		cores.Clear(core)
	}
	return changeThreads(pids, func(thread int) error { return unix.SchedSetaffinity(thread, &cores) })
}

// renice gives processes the lowest priority. That doesn't require root.
func renice(pids []int) error {
	return changeThreads(pids, func(thread int) error {
		return unix.Setpriority(unix.PRIO_PROCESS, thread, 19)
	})
}

// traffic is the data sent on a set of open TCP sockets.
type traffic struct {
	bytes    int // payload only
	segments int // only segments that carry payload
}

func readTraffic(ctx context.Context, pids []int) (traffic, error) {
	arguments := []string{"--tcp", "--info", "--numeric", "--processes", "--oneline", "state", "established"}
	out, err := exec.CommandContext(ctx, "ss", arguments...).Output()
	if err != nil {
		return traffic{}, fmt.Errorf("run ss: %w", errors.Join(err, context.Cause(ctx)))
	}
	return parseTraffic(string(out), pids), nil
}

// parseTraffic sums the counters of the given processes in the output of ss, which prints one line per socket
// and omits counters that are 0.
func parseTraffic(text string, pids []int) (sum traffic) {
	field := regexp.MustCompile(`\b(pid|bytes_sent|data_segs_out)[=:](\d+)`)
	for line := range strings.Lines(text) {
		numbers := map[string]int{}
		for _, match := range field.FindAllStringSubmatch(line, -1) {
			numbers[match[1]], _ = strconv.Atoi(match[2])
		}
		if slices.Contains(pids, numbers["pid"]) {
			sum.bytes += numbers["bytes_sent"]
			sum.segments += numbers["data_segs_out"]
		}
	}
	return sum
}
