using Grid.Formats;
using Orleans.Runtime.Providers;

namespace Grid.Streams.Hosting;

/// <summary>Gives Orleans a <see cref="Backoff"/> with jitter.</summary>
internal sealed class RetryBackoff(TimeSpan least, TimeSpan longest) : IMessageDeliveryBackoffProvider, IQueueReaderBackoffProvider
{
    /// <inheritdoc/>
    public TimeSpan Next(int attempt)
    {
        int failures = Math.Clamp(attempt, 0, int.MaxValue - 1) + 1;
        return new Backoff(least, longest).GetDelay(failures, Random.Shared.NextDouble());
    }
}
