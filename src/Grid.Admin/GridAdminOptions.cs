namespace Grid.Admin;

/// <summary>Options for <see cref="GridAdminExtensions.MapGridAdmin"/>.</summary>
public sealed class GridAdminOptions
{
    /// <summary>
    /// Gets or sets the name of the authorization policy for actions: moving a shard, draining a silo and accepting data loss. It applies
    /// in addition to the policy of the page. The default is null, which makes the page read-only.
    /// </summary>
    public string? ActionPolicy { get; set; }

    /// <summary>Gets or sets what users who satisfy <see cref="ActionPolicy"/> can do in the data browser. The default is nothing.</summary>
    public AdminDataAccess DataAccess { get; set; }
}

/// <summary>Specifies the access to stored data that the admin page gives to those who may run its actions.</summary>
public enum AdminDataAccess
{
    /// <summary>The page shows no keys or values.</summary>
    None = 0,

    /// <summary>They can search and read the entries of all keyspaces.</summary>
    Read = 1,

    /// <summary>They can also add, edit and delete them.</summary>
    Write = 2,
}
