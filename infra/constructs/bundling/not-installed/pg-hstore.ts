/** Takes the place of that package in a bundle, if it is not installed. Sequelize loads it only for an hstore column. */
throw new Error(
  'An hstore column needs the package pg-hstore. Run "npm install pg-hstore", and deploy again.',
);
