import { runType } from '../../../../shared/message/schedule.ts';
import { type ListState, timedStates } from '../../../../shared/operations/responses/index.ts';
import { Filters } from '../filters.tsx';
import { Alert, capital, Heading, Pattern, Tabs } from '../parts.tsx';
import { href, laneIn, type Params } from '../route.ts';
import { EndedSearch, searchedText } from '../search-box.tsx';
import { ByState, filterWords, scope } from './by-state.tsx';
import { Latest } from './latest.tsx';
import { RemoveTenant } from './remove-tenant.tsx';
import { Search } from './search.tsx';

const STATES: readonly ListState[] = [
  'pending',
  'due',
  'waiting',
  'retrying',
  'scheduled',
  'parked',
  'leased',
  'failed',
  'discarded',
  'processed',
];

/** The one list of messages: the matches of a search, those in a state, or else the latest. */
export function Messages({ params }: { params: Params }) {
  const text = searchedText(params);
  if (text !== undefined) return <Search text={text} params={params} />;
  const state = params.state ?? (params.box && !params.search ? 'pending' : 'latest');
  const isLive = state === 'latest';
  const live = { ...laneIn(params), messageType: params.messageType && runType(params.messageType), state };
  const chosen = isLive ? live : { box: 'inbox', order: 'newest', ...params, state };
  const note = isLive ? 'What has just happened, in any state.' : <Pattern text={scope(chosen)} />;
  return (
    <>
      <Heading title="Messages" note={note}>
        {!isLive && params.tenant && <RemoveTenant tenant={params.tenant} />}
      </Heading>
      <EndedSearch params={params} />
      <div class="heading">
        <States params={{ ...params, ...chosen }} />
        {!isLive && <Orders params={chosen} />}
      </div>
      {isLive && <Unused {...params} />}
      <Filters view="messages" params={chosen} offer={isLive ? 'lane' : 'all'}>
        {isLive ? <Latest params={chosen} /> : <ByState params={chosen} />}
      </Filters>
    </>
  );
}

/** The live list takes only a lane. The tabs keep the other filters. */
function Unused({ destination, consumer, messageType, ...others }: Params) {
  const words = filterWords(others).join(' · ');
  return <Alert text={words && `Latest ignores these filters: ${words}. Choose a state to apply them.`} />;
}

function States({ params }: { params: Params }) {
  const tabs = ['latest', ...STATES].map((state) => {
    const order = params.order === 'due' && !timedStates.includes(state) ? '' : params.order;
    const to = href('messages', { ...params, state, order, after: '' });
    return { text: capital(state), to, current: state === params.state };
  });
  return <Tabs label="State" tabs={tabs} />;
}

function Orders({ params }: { params: Params }) {
  const orders = ['newest', 'oldest', ...(timedStates.includes(params.state ?? '') ? ['due'] : [])];
  const tabs = orders.map((order) => ({
    text: `${capital(order)} first`,
    to: href('messages', { ...params, order, after: '' }),
    current: order === params.order,
  }));
  return <Tabs label="Order" tabs={tabs} />;
}
