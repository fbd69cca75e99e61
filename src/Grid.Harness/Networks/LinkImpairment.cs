using System.Diagnostics;

namespace Grid.Harness.Networks;

/// <summary>Delays and drops the frames between two interfaces. It runs in this process because many kernels lack netem.</summary>
/// <param name="RoundTripMs">The added round-trip time, half of it in each direction.</param>
/// <param name="LossPercent">The share of the frames that each direction drops.</param>
internal sealed record LinkImpairment(int RoundTripMs, int LossPercent)
{
    private const int MaxFrameBytes = 64 << 10;
    private const int MaxQueuedFrames = 16_384;
    private const int CancellationCheckMs = 50;

    /// <summary>Relays frames in both directions until it is canceled. The frames that are then in flight are lost.</summary>
    public Task RelayAsync(TapDevice one, TapDevice other, CancellationToken cancellation)
    {
        return Task.WhenAll(StartAsync(one, other), StartAsync(other, one));

        Task StartAsync(TapDevice from, TapDevice to) => Task.Factory.StartNew(
            () => Relay(from, to, cancellation), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    /// <inheritdoc/>
    public override string ToString() => LossPercent > 0 ? $"{LossPercent}%" : $"{RoundTripMs} ms";

    private void Relay(TapDevice from, TapDevice to, CancellationToken cancellation)
    {
        Queue<(long DueMs, byte[] Bytes)> frames = new();
        byte[] buffer = new byte[MaxFrameBytes];
        var clock = Stopwatch.StartNew();
        while (!cancellation.IsCancellationRequested)
        {
            long waitMs = frames.Count > 0 ? frames.Peek().DueMs - clock.ElapsedMilliseconds : CancellationCheckMs;
            int length = from.Receive(buffer, (int)Math.Max(waitMs, 0));
            if (length > 0 && frames.Count < MaxQueuedFrames && Random.Shared.Next(100) >= LossPercent)
                frames.Enqueue((clock.ElapsedMilliseconds + (RoundTripMs / 2), buffer[..length]));
            while (frames.Count > 0 && frames.Peek().DueMs <= clock.ElapsedMilliseconds)
                to.Send(frames.Dequeue().Bytes);
        }
    }
}
