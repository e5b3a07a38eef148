import { moveStory } from './70-move.mjs';

export default moveStory(1);
