// Loaded into a node with `--import`, in place of a routing table. ROUTES maps the bus ports of the other region to the
// ports of the `WideAreaNetwork`. Every node announces one address, so a proxy alone could not leave local links direct.
import { syncBuiltinESMExports } from 'node:module';
import net from 'node:net';

const routes = JSON.parse(process.env.ROUTES);
const { connect } = net;
net.connect = (options, ...rest) =>
  connect(options.port in routes ? { ...options, port: routes[options.port] } : options, ...rest);
syncBuiltinESMExports();
