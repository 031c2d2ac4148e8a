# Runs one node without containers. Usage: sh local.sh bootstrap, sh local.sh node1, and so on.
# It loads the .env files, then overrides addresses and paths to run on this machine with data/prices.db.
set -aeu
cd "$(dirname "$0")"
. ./network.env
. "./${1:?missing node name, such as node1}.env"
BOOTSTRAP_PORT=${BOOTSTRAP_PORT:-8000}
GP_CONNECTIONADDR=/ip4/127.0.0.1/tcp/0
case $1 in
bootstrap) GP_CONNECTIONADDR=/ip4/127.0.0.1/tcp/$BOOTSTRAP_PORT ;;
*) GP_BOOTSTRAPADDR=/ip4/127.0.0.1/tcp/$BOOTSTRAP_PORT/p2p/16Uiu2HAmDWRQtHrajGndpBgDqZRADqCQadREdAVvdswXP4mss6uK ;;
esac
GP_ROSTERFILE=$PWD/roster.txt
GP_DATADIR=$PWD/data/$1
GP_DATABASEURL=sqlite:$PWD/data/prices.db
GP_APIADDR=127.0.0.1:0 # any free port; see the log
unset BOOTSTRAP_PORT
exec "${GOSSIP_PRICE:-gossip-price}"
