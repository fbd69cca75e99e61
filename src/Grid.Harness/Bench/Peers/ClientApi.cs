namespace Grid.Harness.Bench.Peers;

/// <summary>The API through which a .NET client calls Grid.</summary>
internal enum ClientApi
{
    /// <summary>The <c>IGrid</c> of <c>AddGridClient()</c>.</summary>
    GridClient,

    /// <summary><c>GetGrid()</c> on a plain Orleans client.</summary>
    GetGrid,

    /// <summary><c>IKeyspaceGrain</c> on a plain Orleans client.</summary>
    KeyspaceGrain,
}
