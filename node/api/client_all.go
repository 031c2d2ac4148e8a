package api

import (
	"context"
	"slices"
	"sync"
)

// GetFromAll requests a path from all nodes at once, and returns the response of each one that succeeds.
func GetFromAll[T any](ctx context.Context, nodes []*Client, path string) []*T {
	return slices.DeleteFunc(getFromEach[T](ctx, nodes, path), func(response *T) bool { return response == nil })
}

// getFromEach is GetFromAll with one element for each node, which is nil if its request failed.
func getFromEach[T any](ctx context.Context, nodes []*Client, path string) []*T {
	responses := make([]*T, len(nodes))
	var requests sync.WaitGroup
	for i, node := range nodes {
		requests.Go(func() {
			if response := new(T); node.Get(ctx, path, nil, response) == nil {
				responses[i] = response
			}
		})
	}
	requests.Wait()
	return responses
}
