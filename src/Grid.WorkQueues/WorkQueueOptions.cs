using System.Diagnostics.Metrics;
using Grid.Client;

namespace Grid.WorkQueues;

/// <summary>Options for the calls made through one queue object. Give producers and workers the same values.</summary>
public sealed record WorkQueueOptions
{
    /// <summary>The durability of writes, or null (the default) for that of <see cref="GridClientOptions"/>.</summary>
    public Durability? Durability { get; init; }

    /// <summary>The serializer of the jobs' values. The default is <see cref="GridJsonSerializer"/>.</summary>
    public IGridSerializer Serializer { get; init; } = GridJsonSerializer.Instance;

    /// <summary>
    /// The factory of the queue's meter, or null for that of the service provider or else a meter that the process shares.
    /// </summary>
    public IMeterFactory? MeterFactory { get; init; }

    /// <summary>
    /// The time after a job's completion for which its key still prevents duplicates: zero, or from 1 ms to 365 days. The default is 1 day.
    /// Each job keeps the period of the queue object that enqueued it.
    /// </summary>
    public TimeSpan DeduplicationPeriod { get; init; } = TimeSpan.FromDays(1);
}
