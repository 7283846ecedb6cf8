// Only a file in this folder can import its packages by name.
export { default as sharp } from 'sharp';
