namespace Grid.Replication.Time;

/// <summary>The source of randomness for the state machines. It is seeded in the simulation and strong in a silo.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface IEntropy
{
    /// <summary>Returns a nonzero random number.</summary>
    long NextId();

    /// <summary>Returns a random GUID.</summary>
    Guid NextGuid();

    /// <summary>Returns a random number that is at least 0 and less than 1, for jitter.</summary>
    double NextFraction();
}
