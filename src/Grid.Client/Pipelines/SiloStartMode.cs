namespace Grid.Client.Pipelines;

/// <summary>The values of <c>Silo:StartMode</c>: whether a call can start an application's silo before the host does.</summary>
internal enum SiloStartMode
{
    /// <summary>The application's own calls can, except for the background work of hosted services that precede the silo.</summary>
    Default,

    /// <summary>Every call does at once, including those that Grid's caches make by themselves.</summary>
    FirstCall,

    /// <summary>No call can.</summary>
    Host,
}
