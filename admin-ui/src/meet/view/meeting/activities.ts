// The entries of the menu "Activities".
import type { Deck } from '../../../api/room';
import type { MenuItem } from '../../../shared/controls/menu';
import type { IconName } from '../../../shared/icons';
import { openVotes } from '../../core/polls';
import type { Meeting } from '../../state/meeting.svelte';
import { isHidden } from '../../hidden-parts';
import { digits, t } from '../../text';
import { chooseFiles, DOCUMENT, VIDEO } from '../common/choose-files';

export interface Activity extends MenuItem {
  /** Number of new things, such as polls without the user's vote. */
  readonly news: number;
}

/** The activities whose content the server keeps, so that an encrypted meeting lacks them. */
const AT_SERVER = ['polls', 'notes', 'whiteboard'];

function present(meeting: Meeting, files: { accept: string }, start: (file: File) => Promise<void>): void {
  if (meeting.isLocked('screen')) meeting.notices.problem(t('screenLocked'));
  else {
    chooseFiles(files, file => {
      meeting.showsWhiteboard = false;
      meeting.uncoverStage();
      void start(file);
    });
  }
}

function takeOver(meeting: Meeting, deck: Deck): void {
  meeting.showsWhiteboard = false;
  meeting.uncoverStage();
  meeting.room.presentation.takeOver(deck);
}

export function activitiesOf(meeting: Meeting): Activity[] {
  const { room, may, breakouts } = meeting;
  const isHost = meeting.host !== undefined;
  const unseen = (name: 'notes' | 'whiteboard'): number => Number(room.documents.unseen.has(name));
  const item = (name: string, icon: IconName, label: string, act: () => void, news = 0): Activity => {
    return { name, icon, label, act, news, badge: news > 0 ? digits(news) : undefined };
  };
  const isStreaming = meeting.isLive || meeting.streams.running.length > 0;
  return [
    item('polls', 'chart', t('polls'), () => meeting.show('polls'), openVotes(room.polls.all)),
    !meeting.me?.isViewer &&
      item('present', 'slides', t('presentDocument'), () => present(meeting, DOCUMENT, file => meeting.room.presentation.start(file))),
    !meeting.me?.isViewer &&
      !isHidden('present') &&
      item('video', 'resume', t('playVideo'), () => present(meeting, VIDEO, file => meeting.room.presentation.playVideo(file))),
    ...room.presentation.decks
      .filter(deck => !deck.problem && !(room.presentation.slides && deck.id === room.presentation.deckId) && !meeting.isLocked('screen'))
      .map(deck => item(`deck-${deck.id}`, 'slides', t('presentFile', { file: deck.name }), () => takeOver(meeting, deck))),
    item('notes', 'notes', t('notes'), () => meeting.show('notes'), unseen('notes')),
    item(
      'whiteboard',
      'pencil',
      t(meeting.showsWhiteboard ? 'closeWhiteboard' : 'whiteboard'),
      () => meeting.toggleWhiteboard(),
      unseen('whiteboard'),
    ),
    isHost && item('entry', 'lock', t('whoCanJoin'), () => meeting.show('entry')),
    isHost && item('locks', 'shield', t('hostControls'), () => meeting.show('locks')),
    (isHost || (breakouts.plan.open && breakouts.plan.may_choose)) && item('breakouts', 'grid', t('breakoutRooms'), () => meeting.show('breakouts')),
    breakouts.work.length > 0 && item('group-work', 'save', t('groupWork'), () => (meeting.dialog = 'group-work')),
    may.record && item('live', 'live', t(isStreaming ? 'liveStreaming' : 'goLive'), () => (meeting.dialog = 'live')),
    may.streamIn && item('obs', 'camera', t('streamFromObs'), () => (meeting.dialog = 'obs')),
  ]
    .filter(activity => typeof activity === 'object')
    .filter(({ name }) => !isHidden(name) && !(meeting.isEncrypted && AT_SERVER.includes(name)));
}
