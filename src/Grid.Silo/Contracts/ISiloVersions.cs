namespace Grid.Silo.Contracts;

/// <summary>Reports which calls the other silos understand during a rolling upgrade.</summary>
internal interface ISiloVersions
{
    /// <summary>Returns whether a silo is known to run a version that supports a format level.</summary>
    bool Supports(string silo, int formatLevel);
}
