using System.Collections.Concurrent;
using Grid.Client.Contracts.Operator;
using Grid.Node.Time;

namespace Grid.Silo.Resources;

/// <summary>The conditions that events on this silo have raised. Each one ends when it is cleared, or after its duration.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class SiloConditions(ILocalSiloDetails silo, TimeProvider time)
{
    /// <summary>The duration of a condition whose cause may return. It equals the range of the alerts on counters.</summary>
    public static readonly TimeSpan Recent = TimeSpan.FromMinutes(15);

    private readonly ConcurrentDictionary<(Condition Kind, string Subject), (string Problem, long EndsAtMs)> _raised = new();

    /// <summary>The name of this silo, for the descriptions.</summary>
    public string SiloName => silo.Name;

    /// <summary>Raises a condition, or extends it.</summary>
    /// <param name="kind">The condition.</param>
    /// <param name="subject">Tells the cases of one condition apart, such as a shard's number.</param>
    /// <param name="problem">A sentence that describes the case.</param>
    /// <param name="duration">The time after which it ends.</param>
    /// <returns>Whether the case is new.</returns>
    public bool Raise(Condition kind, string subject, string problem, TimeSpan duration)
    {
        RemoveEnded();
        bool isNew = !_raised.ContainsKey((kind, subject));
        _raised[(kind, subject)] = (problem, time.NowMs + (long)duration.TotalMilliseconds);
        return isNew;
    }

    public void Clear(Condition kind, string subject) => _raised.TryRemove((kind, subject), out _);

    /// <summary>Returns one warning for each kind of condition, with its first case.</summary>
    public IEnumerable<ResourceWarning> Read()
    {
        RemoveEnded();
        return
            from raised in _raised.OrderBy(static raised => raised.Key.Subject, StringComparer.Ordinal)
            group raised.Value.Problem by raised.Key.Kind into cases
            let others = cases.Count() - 1
            select Describe(cases.Key, others == 0 ? cases.First() : $"{cases.First()} Further cases: {others}.");
    }

    public static ResourceWarning Describe(Condition kind, string problem) =>
        new(kind.Check, IsError: false, problem, kind.Remedy) { IsNote = kind.IsNote };

    private void RemoveEnded()
    {
        long nowMs = time.NowMs;
        foreach (KeyValuePair<(Condition, string), (string, long EndsAtMs)> ended in _raised.Where(one => one.Value.EndsAtMs <= nowMs))
            _raised.TryRemove(ended);
    }
}
