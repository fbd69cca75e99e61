using Grid.Admin;
using Grid.Silo;

namespace Grid.Server.Configuration;

/// <summary>Settings of the admin page (section <c>Admin</c>).</summary>
internal sealed class AdminSettings
{
    public const string Section = "Admin";

    /// <summary>The minimum token length. A shorter token could be guessed.</summary>
    public const int TokenLengthMin = 16;

    /// <summary>
    /// The token required for actions on the admin page (moving a shard, draining a silo, accepting data loss). Use the same random string
    /// of at least 16 characters on all silos. If empty, the page is read-only.
    /// </summary>
    [Setting(Secret = true)]
    public string Token { get; set; } = "";

    /// <summary>
    /// What the holder of the token can do in the admin page's data browser, in all keyspaces and regardless of users: nothing, search and
    /// read entries, or also edit and delete them.
    /// </summary>
    [Setting]
    public AdminDataAccess DataAccess { get; set; }
}
