namespace Grid.Tests.Simulation.Congestion;

/// <summary>One direction of a network link. Its TCP flows share the bandwidth equally, and lose nothing while the link is down.</summary>
internal sealed class LimitedLink(World world, long bytesPerSecond)
{
    public const int SegmentBytes = 16 << 10;

    private const int LatencyUs = 500;

    private readonly Queue<Flow> _active = new();
    private bool _isBusy;

    public long BytesPerSecond { get; set; } = bytesPerSecond;

    public long DownUntilUs { get; set; }

    public long CarriedBytes { get; private set; }

    /// <summary>The bytes that have been handed to the link and not carried yet.</summary>
    public long QueuedBytes => _active.Sum(static flow => flow.QueuedBytes);

    /// <summary>Queues a message without a limit, and runs an action on the flow's receiver when its last byte has arrived.</summary>
    public void Send(Flow flow, int bytes, Action arrive)
    {
        for (int left = bytes; left > 0; left -= SegmentBytes)
            flow.Segments.Enqueue((Math.Min(left, SegmentBytes), left <= SegmentBytes ? arrive : null));
        flow.QueuedBytes += bytes;
        if (!_active.Contains(flow))
            _active.Enqueue(flow);
        if (!_isBusy)
            CarryNext();
    }

    private void CarryNext()
    {
        _isBusy = true;
        if (world.NowUs < DownUntilUs)
        {
            world.After(DownUntilUs - world.NowUs, null, CarryNext);
            return;
        }

        while (_active.TryDequeue(out Flow? flow))
        {
            if (!flow.Segments.TryDequeue(out (int Bytes, Action? Arrive) segment))
                continue;
            _active.Enqueue(flow);
            flow.QueuedBytes -= segment.Bytes;
            CarriedBytes += segment.Bytes;
            long durationUs = segment.Bytes * 1_000_000L / BytesPerSecond;
            if (segment.Arrive is not null)
                world.After(durationUs + LatencyUs, flow.Receiver, segment.Arrive);
            world.After(durationUs, null, CarryNext);
            return;
        }

        _isBusy = false;
    }

    /// <summary>One direction of a connection, to a silo or, if that is null, to the client.</summary>
    internal sealed class Flow(SimSilo? receiver)
    {
        public SimSilo? Receiver => receiver;

        public Queue<(int Bytes, Action? Arrive)> Segments { get; } = new();

        public long QueuedBytes { get; set; }
    }
}
