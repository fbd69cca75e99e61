namespace Grid.Replication.Layout;

/// <summary>How far a silo's process has shown that it keeps running, from most to least. The numbers are sent between silos.</summary>
internal enum SiloTenure
{
    /// <summary>Its application has run for the trial period, or it has none.</summary>
    Proven = 0,

    /// <summary>Its application has started.</summary>
    OnTrial = 1,

    /// <summary>Its application has not started yet, and may never do so.</summary>
    Starting = 2,
}
