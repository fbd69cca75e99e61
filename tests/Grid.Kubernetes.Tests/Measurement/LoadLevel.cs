namespace Grid.Kubernetes.Tests.Measurement;

/// <summary>The intensity of a <see cref="ClientLoad"/>.</summary>
/// <param name="Shards">The cluster's number of shards.</param>
/// <param name="MixedCallsPerSecond">The rate of the recorded mix.</param>
/// <param name="ProbePause">The delay between two writes to a key. Two keys of every shard are written.</param>
/// <param name="ClockLag">How far the silos' clocks can lag. It affects only the checks of expiry times.</param>
internal sealed record LoadLevel(int Shards, int MixedCallsPerSecond, TimeSpan ProbePause, TimeSpan ClockLag = default)
{
    /// <summary>About 200 calls per second, to the chart's default number of shards.</summary>
    public static readonly LoadLevel Default = new(64, 80, TimeSpan.FromSeconds(1));
}
