namespace Grid.Replication;

/// <summary>Selects the active mutant for the state machines in this assembly.</summary>
internal static class Mutants
{
    [ThreadStatic]
    private static Mutant _made;

    /// <summary>The active mutant on this thread. A simulation is single-threaded, so several mutants can be tested concurrently.</summary>
    public static Mutant Made
    {
        get => _made;
        set => _made = value;
    }
}
