using Grid.Client.Contracts;
using Grid.Client.Routes;
using Grid.Silo.Requests;
using Microsoft.Extensions.Logging.Abstractions;

namespace Grid.Tests.Simulation.Congestion;

/// <summary>Orleans' connection to a silo's real front. It outlasts faults, and queues calls in order and without a limit.</summary>
internal sealed class LimitedGateway(SimSilo silo, LimitedLink up, LimitedLink down) : IBundleCarrier
{
    private const int MessageBytes = 150;

    private readonly SiloFront _front = new(silo.Front.Batches, new FrontCalls(silo.Scheduler), NullLogger<SiloFront>.Instance);
    private readonly LimitedLink.Flow _requests = new(silo);
    private readonly LimitedLink.Flow _responses = new(null);

    public ValueTask<BatchBundle> ExecuteAsync(BatchBundle bundle) => Call(SizeOf(bundle), () =>
    {
        BatchBundle received = new(bundle.Count, bundle.Ticket);
        for (int i = 0; i < bundle.Count; i++)
            received.Add(bundle[i].Place, bundle.KindAt(i), SimFront.HandOver(bundle[i].Blob.Span));
        return _front.ExecuteAsync(received, new SimRequestHandler(silo.Front));
    });

    public ValueTask<BatchBundle> CollectAsync(long ticket) => Call(MessageBytes, () => _front.CollectAsync(ticket));

    /// <summary>Makes a small call, which waits behind the bundles as a poll for routes does.</summary>
    public void Poll(Action answered) => up.Send(_requests, MessageBytes, () => down.Send(_responses, MessageBytes, answered));

    private static int SizeOf(BatchBundle bundle) => MessageBytes + Enumerable.Range(0, bundle.Count).Sum(i => bundle[i].Blob.Length);

    private ValueTask<BatchBundle> Call(int bytes, Func<ValueTask<BatchBundle>> arrive)
    {
        TaskCompletionSource<BatchBundle> response = new();
        up.Send(_requests, bytes, () => _ = RespondAsync());
        return new(response.Task);

        async Task RespondAsync()
        {
            BatchBundle replies = await arrive().ConfigureAwait(false);
            down.Send(_responses, SizeOf(replies), () => response.SetResult(replies));
        }
    }
}
