namespace Grid.Client.Pipelines;

/// <summary>The values of <c>Silo:StartMode</c>: which calls start an application's silo before the host does.</summary>
internal enum SiloStartMode
{
    /// <summary>The application's own calls.</summary>
    Default,

    /// <summary>All calls, including those that Grid's caches and health checks make by themselves.</summary>
    FirstCall,

    /// <summary>No call.</summary>
    Host,
}
