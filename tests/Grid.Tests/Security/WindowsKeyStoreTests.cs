using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Grid.Client.Security;
using Xunit;

namespace Grid.Tests.Security;

/// <summary>Tests the choice of a key store, with a function in place of Windows.</summary>
public sealed class WindowsKeyStoreTests
{
    [Theory]
    [InlineData(true, X509KeyStorageFlags.DefaultKeySet)]
    [InlineData(false, X509KeyStorageFlags.MachineKeySet)]
    public void The_machines_store_is_used_only_without_a_user_profile(bool hasProfile, X509KeyStorageFlags expected)
    {
        X509KeyStorageFlags used = CertificateFile.ImportOnWindows(store => hasProfile || store == X509KeyStorageFlags.MachineKeySet
            ? store
            : throw new CryptographicException("The system cannot find the file specified."));

        Assert.Equal(expected, used);
    }
}
