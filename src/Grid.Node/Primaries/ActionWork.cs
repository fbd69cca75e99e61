namespace Grid.Node.Primaries;

/// <summary>A delegate as an item of a work queue.</summary>
internal sealed class ActionWork(Action action) : IThreadPoolWorkItem
{
    public void Execute() => action();
}
