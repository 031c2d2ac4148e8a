// Package public tests deploy/nginx/gossip-price.conf by running nginx in front of a devnet. The tests have
// the build tag slow.
package public
