// Package outages tests the Prometheus and Alertmanager configuration in deploy/. It causes outages of real
// processes and counts the resulting notifications. It also takes a network through a closed weekend in virtual
// time, which must cause no alert. Run them with scripts/outages.sh and scripts/alerts.sh.
package outages
