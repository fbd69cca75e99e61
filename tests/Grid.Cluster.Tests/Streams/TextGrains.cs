using Orleans.Concurrency;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Grid.Cluster.Tests.Streams;

internal interface ITextRelayGrain : IGrainWithStringKey
{
    Task SendTextsAsync(string stream, string[] texts);
}

internal interface ITextSinkGrain : IGrainWithStringKey
{
    /// <summary>Waits for the given number of texts and returns them.</summary>
    [AlwaysInterleave]
    Task<string[]> ReceivedAsync(int count);
}

/// <summary>Produces a stream from within a grain.</summary>
internal sealed class TextRelayGrain : Grain, ITextRelayGrain
{
    public async Task SendTextsAsync(string stream, string[] texts)
    {
        IAsyncStream<string> target = this.GetStreamProvider(StreamCluster.Provider).GetStream<string>(TextSinkGrain.Namespace, stream);
        foreach (string text in texts)
            await target.OnNextAsync(text);
    }
}

/// <summary>Consumes a stream of strings in batches.</summary>
[ImplicitStreamSubscription(Namespace)]
internal sealed class TextSinkGrain : Grain, ITextSinkGrain, IStreamSubscriptionObserver, IAsyncBatchObserver<string>
{
    public const string Namespace = "text";

    private readonly List<string> _received = [];
    private readonly List<(int Count, TaskCompletionSource Reached)> _waiting = [];

    public async Task<string[]> ReceivedAsync(int count)
    {
        if (_received.Count < count)
        {
            var reached = new TaskCompletionSource();
            _waiting.Add((count, reached));
            await reached.Task.WaitAsync(TimeSpan.FromSeconds(30));
        }

        return [.. _received.Take(count)];
    }

    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
        handleFactory.Create<string>().ResumeAsync(this);

    public Task OnNextAsync(IList<SequentialItem<string>> items)
    {
        _received.AddRange(items.Select(static i => i.Item));
        foreach ((int count, TaskCompletionSource reached) in _waiting)
        {
            if (_received.Count >= count)
                reached.TrySetResult();
        }

        return Task.CompletedTask;
    }

    public Task OnErrorAsync(Exception ex) => Task.CompletedTask;
}
