//go:build slow

package file

import (
	"math/rand/v2"
	"testing"
)

func TestUpgradeKilledAtRandomMomentsIsAtomic(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 1))
	moments := make([]float64, 10)
	for i := range moments {
		moments[i] = random.Float64()
	}
	testKilledStep(t, moments)
}
