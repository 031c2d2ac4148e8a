// Compiles the contracts of a folder, and writes their abi and bytecode beside them as NAME.json.
// usage: node build.js [FOLDER ..]    default: this folder
//        node build.js --input        prints solc's standard JSON input with all sources, for explorers
const fs = require("fs");
const path = require("path");
const solc = require("solc");

const settings = {
  evmVersion: "paris",
  viaIR: true,
  optimizer: { enabled: true, runs: 1400 },
  metadata: { bytecodeHash: "none" },
  outputSelection: { "*": { "*": ["abi", "evm.bytecode.object"] } },
};

// ownFiles returns the names of a folder's sources.
function ownFiles(folder) {
  return fs.readdirSync(folder).filter((name) => name.endsWith(".sol"));
}

// input returns what solc needs for a folder: its sources, and all that they import from packages.
function input(folder) {
  const sources = {};
  const add = (name) => {
    if (sources[name]) return;
    const file = name.startsWith("@") ? require.resolve(name) : path.join(folder, name);
    const content = fs.readFileSync(file, "utf8");
    sources[name] = { content };
    for (const [, imported] of content.matchAll(/^import [^;]*"(.+)";/gm)) {
      add(imported.startsWith(".") ? path.posix.join(path.posix.dirname(name), imported) : imported);
    }
  };
  ownFiles(folder).forEach(add);
  return JSON.stringify({ language: "Solidity", sources, settings });
}

function build(folder) {
  const output = JSON.parse(solc.compile(input(folder)));
  const errors = output.errors || [];
  errors.forEach((e) => console.error(folder + ": " + e.formattedMessage));
  if (errors.length > 0) process.exit(1); // warnings too

  for (const name of ["GossipPrice", "PriceFeed"]) {
    const { abi, evm } = output.contracts[name + ".sol"][name];
    const compiled = { compiler: "solc " + solc.version(), abi, bytecode: "0x" + evm.bytecode.object };
    fs.writeFileSync(path.join(folder, name + ".json"), JSON.stringify(compiled, null, 1) + "\n");
  }
}

const args = process.argv.slice(2);
if (args[0] === "--input") {
  console.log(input(__dirname));
} else {
  (args.length > 0 ? args : [__dirname]).forEach(build);
}
