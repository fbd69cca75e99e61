using Grid.Replication.Time;
using Grid.Transport;

namespace Grid.Node.Primaries;

/// <summary>The clocks and the threads of a <see cref="ShardHost"/>. A simulation runs all of them on one thread.</summary>
/// <param name="Now">Returns the current time.</param>
/// <param name="CpuTime">Returns the CPU time of the current thread.</param>
/// <param name="Turns">Runs one item at a time, in the context that the owner's effects need.</param>
/// <param name="Workers">Runs items that can take any amount of time, without delaying each other or anything else.</param>
internal sealed record ShardScheduling(Func<Instant> Now, Func<TimeSpan> CpuTime, IWorkQueue Turns, IWorkQueue Workers)
{
    public void QueueTurn(Action turn) => Turns.Queue(new ActionWork(turn));
}
