using Grid.Client.Contracts.Operator;
using Grid.Security;

namespace Grid.Silo.Events;

/// <summary>A ring buffer of this silo's recent events, which summarize its log for operators.</summary>
/// <remarks>Thread-safe. The oldest events are discarded and long texts are truncated.</remarks>
internal sealed class EventRing(string silo, TimeProvider time) : IAuditEvents
{
    /// <summary>The number of events kept, and again the number of audit events.</summary>
    public const int EventsMax = 1024;

    private const int TextLengthMax = 400;

    private readonly Lock _lock = new();

    /// <summary>Separate queues, so that a rebalance cannot displace a clear, nor frequent clears a failover.</summary>
    private readonly Queue<ClusterEvent> _audits = new(), _others = new();
    private long _count;

    public EventRing(ILocalSiloDetails silo, TimeProvider time)
        : this(silo.SiloAddress.ToParsableString(), time)
    {
    }

    /// <summary>Adds an event about a shard.</summary>
    public void Add(EventKind kind, EventSeverity severity, int shard, long epoch, string text, string about = "") => Add(kind, severity, (int?)shard, epoch, text, about);

    /// <summary>Adds an event about this or another silo.</summary>
    public void Add(EventKind kind, EventSeverity severity, string text, string about = "") => Add(kind, severity, null, 0, text, about);

    /// <summary>Adds a membership event.</summary>
    public void AddSilo(EventKind kind, EventSeverity severity, string text, string about, string name) => Add(kind, severity, null, 0, text, about, name);

    public void AddAudit(string text) => Add(EventKind.Audit, EventSeverity.Info, text);

    /// <summary>Returns the events that match a query, oldest first.</summary>
    public List<ClusterEvent> Get(EventQuery query)
    {
        int most = Math.Clamp(query.Most, 1, EventsMax * 4);
        lock (_lock)
            return [.. _others.Concat(_audits).Where(Matches).OrderBy(static happened => happened.Number).TakeLast(most)];

        bool Matches(ClusterEvent happened) => (query.After is not { } after || happened.Time > after)
            && (query.Shard is not { } shard || happened.Shard == shard)
            && query.Kinds?.Contains(happened.Kind) != false;
    }

    private void Add(EventKind kind, EventSeverity severity, int? shard, long epoch, string text, string about, string aboutName = "")
    {
        string kept = text.Length <= TextLengthMax ? text : string.Concat(text.AsSpan(0, TextLengthMax), " ...");
        lock (_lock)
        {
            Queue<ClusterEvent> queue = kind == EventKind.Audit ? _audits : _others;
            if (queue.Count == EventsMax)
                queue.Dequeue();
            queue.Enqueue(new ClusterEvent
            {
                Time = time.GetUtcNow(),
                Silo = silo,
                Number = _count,
                Kind = kind,
                Severity = severity,
                Shard = shard,
                Epoch = epoch,
                About = about,
                Text = kept,
                AboutName = aboutName,
            });
            _count++;
        }
    }
}
