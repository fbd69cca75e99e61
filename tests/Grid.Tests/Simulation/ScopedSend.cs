using Grid.Transport;

namespace Grid.Tests.Simulation;

/// <summary>Stands in for the lane of an owner without one: its primary sends just before the thread's scope flushes the links.</summary>
internal sealed class ScopedSend(Action send) : IFlushable
{
    public bool FeedsOthers => true;

    public static bool TryDefer(Action send) => FlushScope.TryDefer(new ScopedSend(send));

    public void Flush() => send();
}
