//go:build !linux

package main

func widenTimerSlack() {}
