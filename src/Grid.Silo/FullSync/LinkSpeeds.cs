namespace Grid.Silo.FullSync;

/// <summary>Detects the links that carry snapshots faster than this silo can compress them.</summary>
/// <remarks>
/// A queue, a long round trip or a busy CPU only lengthens a transfer, so one short transfer proves that a link is fast. Without that
/// proof, a link counts as slow. The other silo's address plays no part. Thread-safe.
/// </remarks>
/// <param name="threads">The number of threads that compress.</param>
/// <param name="time">The clock.</param>
internal sealed class LinkSpeeds(int threads, TimeProvider time)
{
    /// <summary>About what one thread scans, compresses and sends.</summary>
    public const double BytesPerSecondPerThread = 300e6;

    /// <summary>A traffic shaper can pass a smaller item as one burst, at a speed that it does not sustain.</summary>
    public const int MinSampleBytes = 384 << 10;

    /// <summary>Compressing this much takes too little time to be worth more traffic.</summary>
    public const int AlwaysCompressedBytes = 4 << 20;

    /// <summary>How long a measurement is valid.</summary>
    public static readonly TimeSpan MaxAge = TimeSpan.FromSeconds(1);

    /// <summary>Keeps the threshold above the speed that a burst gives a sample on a link of 1 Gbit/s.</summary>
    private const int MinThreads = 2;

    private readonly double _minBytesPerSecond = BytesPerSecondPerThread * Math.Max(threads, MinThreads);
    private readonly Lock _lock = new();
    private readonly List<Link> _links = [];

    /// <summary>Records that a stream item has arrived.</summary>
    /// <param name="silo">The receiver.</param>
    /// <param name="bytes">The item's size.</param>
    /// <param name="transferTime">Its round trip, without the time that the receiver took to process it.</param>
    public void OnTransferred(string silo, int bytes, TimeSpan transferTime)
    {
        if (bytes < MinSampleBytes)
            return;
        lock (_lock)
        {
            _links.RemoveAll(link => !IsRecent(link.SampledAt));
            if (Find(silo) is not { } sampled)
            {
                sampled = new Link(silo);
                _links.Add(sampled);
            }

            sampled.SampledAt = time.GetTimestamp();
            sampled.Bytes += bytes;
            if (transferTime > TimeSpan.Zero && bytes >= _minBytesPerSecond * transferTime.TotalSeconds)
                sampled.FastAt = sampled.SampledAt;
        }
    }

    /// <summary>Returns whether the link to a silo has recently been faster than compression.</summary>
    public bool IsFast(string silo)
    {
        lock (_lock)
            return FindFast(silo) is not null;
    }

    /// <summary>Returns whether uncompressed blocks would clearly shorten the syncs to a silo.</summary>
    public bool IsStoringFaster(string silo)
    {
        lock (_lock)
            return FindFast(silo) is { Bytes: >= AlwaysCompressedBytes };
    }

    private Link? FindFast(string silo) => Find(silo) is { FastAt: { } fastAt } link && IsRecent(fastAt) ? link : null;

    private Link? Find(string silo)
    {
        foreach (Link link in _links)
        {
            if (link.Silo == silo)
                return link;
        }

        return null;
    }

    private bool IsRecent(long timestamp) => time.GetElapsedTime(timestamp) < MaxAge;

    private sealed class Link(string silo)
    {
        public string Silo => silo;

        public long Bytes { get; set; }

        public long SampledAt { get; set; }

        public long? FastAt { get; set; }
    }
}
