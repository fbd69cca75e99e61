using Grid.DurableStreams.Storage;

namespace Grid.DurableStreams.Delivery;

/// <summary>The latest events of a partition that became dead letters. Not thread-safe.</summary>
/// <remarks>A grain that resumes from the token of its last success would otherwise receive them again in every activation.</remarks>
internal sealed class SkippedEvents(SkippedEvent[] stored)
{
    private const int MaxCount = 1024;

    private readonly List<SkippedEvent> _events = [.. stored];

    public void Add(SkippedEvent skipped)
    {
        if (_events.Count >= MaxCount)
            _events.RemoveAt(0);
        _events.Add(skipped);
    }

    public EventPosition[] Of(Guid subscription) =>
        [.. _events.Where(skipped => skipped.Subscription == subscription).Select(static skipped => skipped.Position)];

    public void Forget(Guid subscription) => _events.RemoveAll(skipped => skipped.Subscription == subscription);

    /// <summary>Forgets the events that have left the log, and returns the others.</summary>
    public SkippedEvent[] RetainAfter(LogMark trimmed)
    {
        _events.RemoveAll(skipped => skipped.Position.Entry <= trimmed.Entry);
        return [.. _events];
    }
}
