using Grid.Client.Contracts;
using Grid.Client.Routes;
using Grid.Silo.Requests;
using Microsoft.Extensions.Logging.Abstractions;

namespace Grid.Tests.Simulation;

/// <summary>An external client's Orleans calls to a silo's real front. They are delayed, reordered and lost, and may fail early.</summary>
internal sealed class SimFrontCalls(World world, SimSilo silo) : IBundleCarrier
{
    private readonly SiloFront _front = new(silo.Front.Batches, new FrontCalls(silo.Scheduler), NullLogger<SiloFront>.Instance);

    public ValueTask<BatchBundle> ExecuteAsync(BatchBundle bundle) => Call(bundle.HasReads ? "BundleOfReads" : "BundleOfBatches", () =>
    {
        // Reading the requests only now detects a sender that reuses its buffers too early.
        BatchBundle received = new(bundle.Count, bundle.Ticket);
        for (int i = 0; i < bundle.Count; i++)
            received.Add(bundle[i].Place, bundle.KindAt(i), SimFront.HandOver(bundle[i].Blob.Span));
        return _front.ExecuteAsync(received, new SimRequestHandler(silo.Front));
    });

    public ValueTask<BatchBundle> CollectAsync(long ticket) => Call("Collect", () => _front.CollectAsync(ticket));

    private ValueTask<BatchBundle> Call(string name, Func<ValueTask<BatchBundle>> arrive)
    {
        world.Count(name);
        TaskCompletionSource<BatchBundle> response = new();
        bool failsEarly = !silo.Up || world.Happens(world.Plan.CallLost / 2);
        world.After(failsEarly ? world.Random.Below(5000) : SimGrainCalls.TimeoutUs, null, () =>
        {
            if (!response.Task.IsCompleted)
                response.SetException(new TimeoutException("no response"));
        });
        world.Announce(null, silo, () => _ = RespondAsync(arrive()));
        return new(response.Task);

        async Task RespondAsync(ValueTask<BatchBundle> call)
        {
            BatchBundle replies = await call.ConfigureAwait(false);
            world.Announce(silo, null, () => response.TrySetResult(replies));
        }
    }
}
