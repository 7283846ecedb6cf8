// Preloaded into the functions and the pages' commands. A connection to another host fails before its name is looked up.
const { Socket } = require('node:net');

const LOOPBACK = ['127.0.0.1', '::1', 'localhost'];
const { connect } = Socket.prototype;

Socket.prototype.connect = function (...args) {
  const [first, second] = args.flat();
  const host = typeof first === 'object' ? first.host : second;
  if (typeof host !== 'string' || LOOPBACK.includes(host)) return connect.apply(this, args);
  const error = new Error(`Refused to call ${host}`);
  console.error(error.message);
  this.connecting = true;
  setImmediate(() => this.destroy(error));
  return this;
};
