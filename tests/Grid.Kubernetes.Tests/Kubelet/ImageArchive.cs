using System.Security.Cryptography;
using System.Text.Json;
using Grid.Kubernetes.Tests.Agent;

namespace Grid.Kubernetes.Tests.Kubelet;

/// <summary>
/// Builds the node's images as one archive in the OCI layout. In place of the official base image, they have Debian's libraries and a
/// .NET runtime, and likewise no shell. Layers are not compressed, because the emulated CPU would have to decompress them.
/// </summary>
internal sealed class ImageArchive
{
    /// <summary>The repository of Grid's image.</summary>
    public const string GridRepository = "grid.test/grid";

    /// <summary>The tag of the image with this version.</summary>
    public const string CurrentTag = "current";

    private const string MediaType = "application/vnd.oci.image";

    private readonly string _layout = Sandbox.Work("images");
    private readonly string _blobs = Sandbox.Work("images", "blobs", "sha256");

    /// <summary>Writes the archive.</summary>
    public async Task WriteAsync(string file)
    {
        Blob libraries = await AddLayerAsync(Sandbox.GuestPart("libraries"), "", "."), users = await AddUsersAsync();
        Blob[] current = [libraries, users, await AddRuntimeAsync(Container.DotnetRoot)];
        Blob[] previous = [libraries, users, await AddRuntimeAsync(Sandbox.GuestPart("previous-runtime/lib/dotnet"))];
        Blob pause = await AddLayerAsync(Sandbox.GuestPart("root/usr/bin"), "", "./catatonit");
        ImageDefinition grid = ImageDefinition.ReadDockerfile(), carts = grid with { Entrypoint = ["/app/carts"], Cmd = [] };
        object[] manifests =
        [
            AddImage($"{GridRepository}:{CurrentTag}", grid, [.. current, await AddProgramAsync(Sandbox.Build)]),
            AddImage($"{GridRepository}:{Container.PreviousTag}", grid, [.. previous, await AddProgramAsync(Sandbox.PreviousBuild)]),
            AddImage("docker.io/library/carts:1", carts, [.. current, await AddProgramAsync(Sandbox.GuestPart("carts"))]),
            AddImage("grid.test/pause:1", new ImageDefinition { User = "65535:65535", Entrypoint = ["/catatonit", "-P"] }, [pause]),
        ];
        await File.WriteAllTextAsync($"{_layout}/index.json", JsonSerializer.Serialize(new { schemaVersion = 2, manifests }));
        await File.WriteAllTextAsync($"{_layout}/oci-layout", """{"imageLayoutVersion":"1.0.0"}""");
        await Command.RunAsync("tar", "--create", "--file", file, "--directory", _layout, "oci-layout", "index.json", "blobs");
        Directory.Delete(_layout, recursive: true);
    }

    private Task<Blob> AddProgramAsync(string build) => AddLayerAsync(build, "/app", ".");

    private Task<Blob> AddRuntimeAsync(string root) => AddLayerAsync(root, "/usr/share/dotnet", "./dotnet", "./host", "./shared");

    /// <summary>Adds the base image's user, and the folders that it can write.</summary>
    private async Task<Blob> AddUsersAsync()
    {
        string folder = Sandbox.Work("image-users");
        await Command.RunAsync("sh", "-ec", """
            cd "$0"
            mkdir -p etc home/app
            mkdir -m 1777 tmp
            printf 'root:x:0:0::/root:/sbin/nologin\napp:x:1654:1654::/home/app:/bin/false\n' >etc/passwd
            printf 'root:x:0:\napp:x:1654:\n' >etc/group
            chown 1654:1654 home/app
            """, folder);
        return await AddLayerAsync(folder, "", ".");
    }

    /// <summary>Adds a layer that has the <paramref name="entries"/> of a folder at the path <paramref name="target"/>.</summary>
    private async Task<Blob> AddLayerAsync(string folder, string target, params string[] entries)
    {
        string file = Path.Combine(_layout, "layer");
        await Command.RunAsync(
            ["tar", "--create", "--file", file, "--directory", folder, "--mode=a+rX", $@"--transform=s,^\.,.{target},S", .. entries]);
        return AddBlob(file, $"{MediaType}.layer.v1.tar");
    }

    /// <summary>Adds an image, and returns its entry for the index.</summary>
    private object AddImage(string name, ImageDefinition config, Blob[] layers)
    {
        object rootfs = new { type = "layers", diff_ids = layers.Select(static layer => layer.Digest) };
        Blob configuration = AddJson("config", JsonSerializer.Serialize(new { architecture = "amd64", os = "linux", config, rootfs }));
        Blob manifest = AddJson(
            "manifest", JsonSerializer.Serialize(new { schemaVersion = 2, config = configuration, layers }, JsonSerializerOptions.Web));
        Dictionary<string, string> annotations = new() { ["io.containerd.image.name"] = name };
        return new { mediaType = manifest.MediaType, digest = manifest.Digest, size = manifest.Size, annotations };
    }

    private Blob AddJson(string kind, string json)
    {
        string file = Path.Combine(_layout, kind);
        File.WriteAllText(file, json);
        return AddBlob(file, $"{MediaType}.{kind}.v1+json");
    }

    /// <summary>Moves a file to the name of its hash.</summary>
    private Blob AddBlob(string file, string mediaType)
    {
        using FileStream content = File.OpenRead(file);
        string hash = Convert.ToHexStringLower(SHA256.HashData(content));
        File.Move(file, Path.Combine(_blobs, hash), overwrite: true);
        return new Blob(mediaType, $"sha256:{hash}", content.Length);
    }

    private sealed record Blob(string MediaType, string Digest, long Size);
}
