using Grid.Silo.Contracts;
using Grid.Tests.Client;
using Xunit;

namespace Grid.Tests.Silo;

public sealed class ShardGrainExtensionsTests
{
    private static readonly TimeSpan WaitLimit = TimeSpan.FromMilliseconds(1);

    /// <summary>An operator who accepted a loss must see that result, even if the shard was moving when it was activated.</summary>
    [Fact]
    public async Task A_shard_that_is_woken_and_cannot_be_reached_is_an_answer_too()
    {
        Assert.Null(await With(static () => Task.FromResult<string?>(null)).WakeAsync(0, WaitLimit));
        Assert.Equal("it moves", await With(static () => throw new OrleansException("it moves")).WakeAsync(0, WaitLimit));
        Assert.Equal("it does not start", await With(static () => throw new IOException("it does not start")).WakeAsync(0, WaitLimit));
        Assert.NotNull(await With(static () => new TaskCompletionSource<string?>().Task).WakeAsync(0, WaitLimit));
    }

    /// <summary>Returns a factory whose grains all give this answer.</summary>
    private static IGrainFactory With(Func<Task<string?>> answer)
    {
        IShardReplicationGrain shard = FrontTransportTests.Played.Of<IShardReplicationGrain>((_, _) => new ValueTask<string?>(answer()));
        return FrontTransportTests.Played.Of<IGrainFactory>((_, _) => shard);
    }
}
