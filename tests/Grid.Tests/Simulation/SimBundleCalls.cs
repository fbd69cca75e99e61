using Grid.Client.Contracts;
using Grid.Client.Routes;

namespace Grid.Tests.Simulation;

/// <summary>Orleans calls that carry bundles to a silo. The silo returns the replies in a random number of parts.</summary>
/// <param name="world">The world.</param>
/// <param name="from">The calling silo, or null for an external client.</param>
/// <param name="silo">The silo that is called.</param>
internal sealed class SimBundleCalls(World world, SimSilo? from, SimSilo silo) : IBundleCarrier
{
    private readonly Dictionary<long, OpenBundle> _open = [];
    private long _lastTicket;

    public ValueTask<BatchBundle> ExecuteAsync(BatchBundle bundle) => Call(() =>
    {
        world.Count(bundle.Count > 1 ? "BundleOfSeveral" : "BundleOfOne");
        OpenBundle open = new() { Missing = bundle.Count };
        for (int i = 0; i < bundle.Count; i++)
        {
            int place = bundle[i].Place;
            SimToken token = new(world.Random.Chance(0.8), reply => open.Add(place, reply));
            silo.Front.Batches.Dispatch(token, SimFront.HandOver(bundle[i].Blob.Span), silo.Front.Elsewhere);
        }

        return open;
    });

    public ValueTask<BatchBundle> CollectAsync(long ticket) => Call(() => _open.Remove(ticket, out OpenBundle? open) ? open : new OpenBundle());

    private ValueTask<BatchBundle> Call(Func<OpenBundle> arrive)
    {
        if (world.Happens(world.Plan.CallLost / 4))
            throw new InvalidOperationException("not connected");
        TaskCompletionSource<BatchBundle> response = new();
        bool failsEarly = !silo.Up || world.Happens(world.Plan.CallLost / 2);
        world.After(failsEarly ? world.Random.Below(5000) : SimGrainCalls.TimeoutUs, from, () =>
        {
            if (!response.Task.IsCompleted)
                response.SetException(new TimeoutException("no response"));
        });
        world.Announce(from, silo, () =>
        {
            OpenBundle open = arrive();
            bool isAnswered = false;
            open.OnComplete = Respond;
            if (open.Missing == 0)
                Respond();
            else
                world.After(world.Random.Below(world.Random.Chance(0.3) ? 5000 : 100_000), silo, Respond);

            void Respond()
            {
                if (isAnswered)
                    return;
                isAnswered = true;
                BatchBundle replies = TakeReplies(open);
                world.Announce(silo, from, () => response.TrySetResult(replies));
            }
        });
        return new(response.Task);
    }

    private BatchBundle TakeReplies(OpenBundle open)
    {
        long ticket = open.Missing == 0 ? 0 : ++_lastTicket;
        if (ticket != 0)
        {
            world.Count("PartialReply");
            _open.Add(ticket, open);
        }

        BatchBundle replies = new(open.Ready.Count, ticket);
        foreach ((int place, byte[] reply) in open.Ready)
            replies.Add(place, SimFront.HandOver(reply));
        open.Ready.Clear();
        return replies;
    }

    private sealed class OpenBundle
    {
        public List<(int Place, byte[] Reply)> Ready { get; } = [];

        public int Missing { get; set; }

        public Action? OnComplete { get; set; }

        public void Add(int place, byte[] reply)
        {
            Ready.Add((place, reply));
            if (--Missing == 0)
                OnComplete?.Invoke();
        }
    }
}
