namespace Grid.Kubernetes;

/// <summary>The direction in which <c>grid records move</c> migrates the metadata of a running cluster.</summary>
public enum MetadataMove
{
    /// <summary>The metadata is in Kubernetes, and stays there.</summary>
    None,

    /// <summary>The silos store the metadata themselves until the command moves it to Kubernetes.</summary>
    FromEmbedded,

    /// <summary>The metadata is in Kubernetes until the command moves it to the silos in <c>ConnectionStrings:grid</c>.</summary>
    ToEmbedded,
}
