// Ends the process before it connects to anything but the test's own servers, in case a new version calls its vendor.
const dgram = require('node:dgram');
const net = require('node:net');

const allowed = process.env.ALLOWED_HOSTS.split(',');

function refuse(target) {
  console.error(new Error(`A library tried to reach ${target}`));
  process.exit(1);
}

const { connect } = net.Socket.prototype;
net.Socket.prototype.connect = function (...args) {
  const [first, second] = args.flat();
  const { host, port, path } = typeof first === 'object' ? first : { port: first, host: second };
  const target = path ?? `${host}:${port}`;
  if (!allowed.includes(target)) refuse(target);
  return connect.apply(this, args);
};
dgram.Socket.prototype.send = () => refuse('a UDP port');
