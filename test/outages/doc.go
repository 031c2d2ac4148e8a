// Package outages tests the Prometheus and Alertmanager configuration in deploy/. It causes outages of real
// processes and counts the resulting notifications. Run it with scripts/outages.sh.
package outages
