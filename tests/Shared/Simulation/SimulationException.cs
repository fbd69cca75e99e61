namespace Grid;

/// <summary>An invariant violation, with the information needed to reproduce it.</summary>
public sealed class SimulationException(string message, long atMs = 0) : Exception(message)
{
    /// <summary>The virtual time of the violation, in milliseconds.</summary>
    public long AtMs => atMs;
}
